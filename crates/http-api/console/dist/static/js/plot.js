var Js="uplot",Zs="u-hz",Qs="u-vt",Xs="u-title",er="u-wrap",tr="u-under",lr="u-over",nr="u-axis",Zt="u-off",ir="u-select",or="u-cursor-x",sr="u-cursor-y",rr="u-\
cursor-pt",fr="u-legend",ur="u-live",cr="u-inline",ar="u-series",pr="u-marker",ji="u-label",hr="u-value",Nl="width",Wl="height";var qi="bottom",yl="left",Wn="right",ni="#000",$i=ni+"0",Gn="mousemove",Ji="mousedown",In="mouseup",Zi="mouseenter",Qi="mouseleave",Xi="dblclick",mr="resize",dr="\
scroll",eo="change",sn="dppxchange",ii="--",El=typeof window<"u",jn=El?document:null,kl=El?window:null,gr=El?navigator:null,oe,tn;function qn(){let e=devicePixelRatio;
oe!=e&&(oe=e,tn&&Jn(eo,tn,qn),tn=matchMedia(`(min-resolution: ${oe-.001}dppx) and (max-resolution: ${oe+.001}dppx)`),Qt(eo,tn,qn),kl.dispatchEvent(new CustomEvent(
sn)))}function Xe(e,i){if(i!=null){let o=e.classList;!o.contains(i)&&o.add(i)}}function $n(e,i){let o=e.classList;o.contains(i)&&o.remove(i)}function ge(e,i,o){
e.style[i]=o+"px"}function dt(e,i,o,l){let s=jn.createElement(e);return i!=null&&Xe(s,i),o?.insertBefore(s,l),s}function ft(e,i){return dt("div",e,i)}var to=new WeakMap;
function xt(e,i,o,l,s){let a="translate("+i+"px,"+o+"px)",u=to.get(e);a!=u&&(e.style.transform=a,to.set(e,a),i<0||o<0||i>l||o>s?Xe(e,Zt):$n(e,Zt))}var lo=new WeakMap;
function no(e,i,o){let l=i+o,s=lo.get(e);l!=s&&(lo.set(e,l),e.style.background=i,e.style.borderColor=o)}var io=new WeakMap;function oo(e,i,o,l){let s=i+""+o,a=io.
get(e);s!=a&&(io.set(e,s),e.style.height=o+"px",e.style.width=i+"px",e.style.marginLeft=l?-i/2+"px":0,e.style.marginTop=l?-o/2+"px":0)}var oi={passive:!0},wr={...oi,
capture:!0};function Qt(e,i,o,l){i.addEventListener(e,o,l?wr:oi)}function Jn(e,i,o,l){i.removeEventListener(e,o,oi)}El&&qn();function gt(e,i,o,l){let s;o=o||0,l=
l||i.length-1;let a=l<=2147483647;for(;l-o>1;)s=a?o+l>>1:et((o+l)/2),i[s]<e?o=s:l=s;return e-i[o]<=i[l]-e?o:l}function Vo(e){return(o,l,s)=>{let a=-1,u=-1;for(let h=l;h<=
s;h++)if(e(o[h])){a=h;break}for(let h=s;h>=l;h--)if(e(o[h])){u=h;break}return[a,u]}}var Ro=e=>e!=null,Fo=e=>e!=null&&e>0,un=Vo(Ro),Sr=Vo(Fo);function _r(e,i,o,l=0,s=!1){
let a=s?Sr:un,u=s?Fo:Ro;[i,o]=a(e,i,o);let h=e[i],m=e[i];if(i>-1)if(l==1)h=e[i],m=e[o];else if(l==-1)h=e[o],m=e[i];else for(let d=i;d<=o;d++){let y=e[d];u(y)&&(y<
h?h=y:y>m&&(m=y))}return[h??ce,m??-ce]}function cn(e,i,o,l){let s=fo(e),a=fo(i);e==i&&(s==-1?(e*=o,i/=o):(e/=o,i*=o));let u=o==10?Dt:Oo,h=s==1?et:ut,m=a==1?ut:et,
d=h(u(Ae(e))),y=m(u(Ae(i))),g=Tl(o,d),w=Tl(o,y);return o==10&&(d<0&&(g=ae(g,-d)),y<0&&(w=ae(w,-y))),l||o==2?(e=g*s,i=w*a):(e=Go(e,g),i=an(i,w)),[e,i]}function si(e,i,o,l){
let s=cn(e,i,o,l);return e==0&&(s[0]=0),i==0&&(s[1]=0),s}var ri=.1,so={mode:3,pad:ri},Il={pad:0,soft:null,mode:0},yr={min:Il,max:Il};function rn(e,i,o,l){return pn(
o)?ro(e,i,o):(Il.pad=o,Il.soft=l?0:null,Il.mode=l?3:0,ro(e,i,yr))}function ne(e,i){return e??i}function vr(e,i,o){for(i=ne(i,0),o=ne(o,e.length-1);i<=o;){if(e[i]!=
null)return!0;i++}return!1}function ro(e,i,o){let l=o.min,s=o.max,a=ne(l.pad,0),u=ne(s.pad,0),h=ne(l.hard,-ce),m=ne(s.hard,ce),d=ne(l.soft,ce),y=ne(s.soft,-ce),
g=ne(l.mode,0),w=ne(s.mode,0),L=i-e,P=Dt(L),O=Ue(Ae(e),Ae(i)),N=Dt(O),G=Ae(N-P);(L<1e-24||G>10)&&(L=0,(e==0||i==0)&&(L=1e-24,g==2&&d!=ce&&(a=0),w==2&&y!=-ce&&(u=
0)));let k=L||O||1e3,H=Dt(k),T=Tl(10,et(H)),q=k*(L==0?e==0?.1:1:a),D=ae(Go(e-q,T/10),24),$=e>=d&&(g==1||g==3&&D<=d||g==2&&D>=d)?d:ce,B=Ue(h,D<$&&e>=$?$:wt($,D)),
Q=k*(L==0?i==0?.1:1:u),U=ae(an(i+Q,T/10),24),b=i<=y&&(w==1||w==3&&U>=y||w==2&&U<=y)?y:-ce,j=wt(m,U>b&&i<=b?b:Ue(b,U));return B==j&&B==0&&(j=100),[B,j]}var kr=new Intl.
NumberFormat(El?gr.language:"en-US"),fi=e=>kr.format(e),tt=Math,on=tt.PI,Ae=tt.abs,et=tt.floor,Ee=tt.round,ut=tt.ceil,wt=tt.min,Ue=tt.max,Tl=tt.pow,fo=tt.sign,Dt=tt.
log10,Oo=tt.log2,Tr=(e,i=1)=>tt.sinh(e)*i,Yn=(e,i=1)=>tt.asinh(e/i),ce=1/0;function uo(e){return(Dt((e^e>>31)-(e>>31))|0)+1}function Zn(e,i,o){return wt(Ue(e,i),
o)}function Ho(e){return typeof e=="function"}function X(e){return Ho(e)?e:()=>e}var br=()=>{},No=e=>e,Wo=(e,i)=>i,xr=e=>null,co=e=>!0,ao=(e,i)=>e==i,Mr=/\.\d*?(?=9{6,}|0{6,})/gm,
Xt=e=>{if(Yo(e)||Ht.has(e))return e;let i=`${e}`,o=i.match(Mr);if(o==null)return e;let l=o[0].length-1;if(i.indexOf("e-")!=-1){let[s,a]=i.split("e");return+`${Xt(
s)}e${a}`}return ae(e,l)};function $t(e,i){return Xt(ae(Xt(e/i))*i)}function an(e,i){return Xt(ut(Xt(e/i))*i)}function Go(e,i){return Xt(et(Xt(e/i))*i)}function ae(e,i=0){
if(Yo(e))return e;let o=10**i,l=e*o*(1+Number.EPSILON);return Ee(l)/o}var Ht=new Map;function Io(e){return((""+e).split(".")[1]||"").length}function Ul(e,i,o,l){
let s=[],a=l.map(Io);for(let u=i;u<o;u++){let h=Ae(u),m=ae(Tl(e,u),h);for(let d=0;d<l.length;d++){let y=e==10?+`${l[d]}e${u}`:l[d]*m,g=(u>=0?0:h)+(u>=a[d]?0:a[d]),
w=e==10?y:ae(y,g);s.push(w),Ht.set(w,g)}}return s}var Yl={},ui=[],bl=[null,null],Ot=Array.isArray,Yo=Number.isInteger,Er=e=>e===void 0;function po(e){return typeof e==
"string"}function pn(e){let i=!1;if(e!=null){let o=e.constructor;i=o==null||o==Object}return i}function Ar(e){return e!=null&&typeof e=="object"}var Dr=Object.getPrototypeOf(
Uint8Array),Uo="__proto__";function xl(e,i=pn){let o;if(Ot(e)){let l=e.find(s=>s!=null);if(Ot(l)||i(l)){o=Array(e.length);for(let s=0;s<e.length;s++)o[s]=xl(e[s],
i)}else o=e.slice()}else if(e instanceof Dr)o=e.slice();else if(i(e)){o={};for(let l in e)l!=Uo&&(o[l]=xl(e[l],i))}else o=e;return o}function be(e){let i=arguments;
for(let o=1;o<i.length;o++){let l=i[o];for(let s in l)s!=Uo&&(pn(e[s])?be(e[s],xl(l[s])):e[s]=xl(l[s]))}return e}var Pr=0,Lr=1,Cr=2;function zr(e,i,o){for(let l=0,
s,a=-1;l<i.length;l++){let u=i[l];if(u>a){for(s=u-1;s>=0&&e[s]==null;)e[s--]=null;for(s=u+1;s<o&&e[s]==null;)e[a=s++]=null}}}function Vr(e,i){if(Or(e)){let u=e[0].
slice();for(let h=1;h<e.length;h++)u.push(...e[h].slice(1));return Hr(u[0])||(u=Fr(u)),u}let o=new Set;for(let u=0;u<e.length;u++){let m=e[u][0],d=m.length;for(let y=0;y<
d;y++)o.add(m[y])}let l=[Array.from(o).sort((u,h)=>u-h)],s=l[0].length,a=new Map;for(let u=0;u<s;u++)a.set(l[0][u],u);for(let u=0;u<e.length;u++){let h=e[u],m=h[0];
for(let d=1;d<h.length;d++){let y=h[d],g=Array(s).fill(void 0),w=i?i[u][d]:Lr,L=[];for(let P=0;P<y.length;P++){let O=y[P],N=a.get(m[P]);O===null?w!=Pr&&(g[N]=O,
w==Cr&&L.push(N)):g[N]=O}zr(g,L,s),l.push(g)}}return l}var Rr=typeof queueMicrotask>"u"?e=>Promise.resolve().then(e):queueMicrotask;function Fr(e){let i=e[0],o=i.
length,l=Array(o);for(let a=0;a<l.length;a++)l[a]=a;l.sort((a,u)=>i[a]-i[u]);let s=[];for(let a=0;a<e.length;a++){let u=e[a],h=Array(o);for(let m=0;m<o;m++)h[m]=
u[l[m]];s.push(h)}return s}function Or(e){let i=e[0][0],o=i.length;for(let l=1;l<e.length;l++){let s=e[l][0];if(s.length!=o)return!1;if(s!=i){for(let a=0;a<o;a++)
if(s[a]!=i[a])return!1}}return!0}function Hr(e,i=100){let o=e.length;if(o<=1)return!0;let l=0,s=o-1;for(;l<=s&&e[l]==null;)l++;for(;s>=l&&e[s]==null;)s--;if(s<=
l)return!0;let a=Ue(1,et((s-l+1)/i));for(let u=e[l],h=l+a;h<=s;h+=a){let m=e[h];if(m!=null){if(m<=u)return!1;u=m}}return!0}var Bo=["January","February","March",
"April","May","June","July","August","September","October","November","December"],Ko=["Sunday","Monday","Tuesday","Wednesday","Thursday","Friday","Saturday"];function jo(e){
return e.slice(0,3)}var Nr=Ko.map(jo),Wr=Bo.map(jo),Gr={MMMM:Bo,MMM:Wr,WWWW:Ko,WWW:Nr};function Hl(e){return(e<10?"0":"")+e}function Ir(e){return(e<10?"00":e<100?
"0":"")+e}var Yr={YYYY:e=>e.getFullYear(),YY:e=>(e.getFullYear()+"").slice(2),MMMM:(e,i)=>i.MMMM[e.getMonth()],MMM:(e,i)=>i.MMM[e.getMonth()],MM:e=>Hl(e.getMonth()+
1),M:e=>e.getMonth()+1,DD:e=>Hl(e.getDate()),D:e=>e.getDate(),WWWW:(e,i)=>i.WWWW[e.getDay()],WWW:(e,i)=>i.WWW[e.getDay()],HH:e=>Hl(e.getHours()),H:e=>e.getHours(),
h:e=>{let i=e.getHours();return i==0?12:i>12?i-12:i},AA:e=>e.getHours()>=12?"PM":"AM",aa:e=>e.getHours()>=12?"pm":"am",a:e=>e.getHours()>=12?"p":"a",mm:e=>Hl(e.
getMinutes()),m:e=>e.getMinutes(),ss:e=>Hl(e.getSeconds()),s:e=>e.getSeconds(),fff:e=>Ir(e.getMilliseconds())};function ci(e,i){i=i||Gr;let o=[],l=/\{([a-z]+)\}|[^{]+/gi,
s;for(;s=l.exec(e);)o.push(s[0][0]=="{"?Yr[s[1]]:s[0]);return a=>{let u="";for(let h=0;h<o.length;h++)u+=typeof o[h]=="string"?o[h]:o[h](a,i);return u}}var Ur=new Intl.
DateTimeFormat().resolvedOptions().timeZone;function Br(e,i){let o;return i=="UTC"||i=="Etc/UTC"?o=new Date(+e+e.getTimezoneOffset()*6e4):i==Ur?o=e:(o=new Date(
e.toLocaleString("en-US",{timeZone:i})),o.setMilliseconds(e.getMilliseconds())),o}var qo=e=>e%1==0,fn=[1,2,2.5,5],Kr=Ul(10,-32,0,fn),$o=Ul(10,0,32,fn),jr=$o.filter(
qo),Jt=Kr.concat($o),ai=`
`,Jo="{YYYY}",ho=ai+Jo,Zo="{M}/{D}",Gl=ai+Zo,ln=Gl+"/{YY}",Qo="{aa}",qr="{h}:{mm}",vl=qr+Qo,mo=ai+vl,go=":{ss}",re=null;function Xo(e){let i=e*1e3,o=i*60,l=o*60,
s=l*24,a=s*30,u=s*365,m=(e==1?Ul(10,0,3,fn).filter(qo):Ul(10,-3,0,fn)).concat([i,i*5,i*10,i*15,i*30,o,o*5,o*10,o*15,o*30,l,l*2,l*3,l*4,l*6,l*8,l*12,s,s*2,s*3,s*
4,s*5,s*6,s*7,s*8,s*9,s*10,s*15,a,a*2,a*3,a*4,a*6,u,u*2,u*5,u*10,u*25,u*50,u*100]),d=[[u,Jo,re,re,re,re,re,re,1],[s*28,"{MMM}",ho,re,re,re,re,re,1],[s,Zo,ho,re,
re,re,re,re,1],[l,"{h}"+Qo,ln,re,Gl,re,re,re,1],[o,vl,ln,re,Gl,re,re,re,1],[i,go,ln+" "+vl,re,Gl+" "+vl,re,mo,re,1],[e,go+".{fff}",ln+" "+vl,re,Gl+" "+vl,re,mo,
re,1]];function y(g){return(w,L,P,O,N,G)=>{let k=[],H=N>=u,T=N>=a&&N<u,q=g(P),D=ae(q*e,3),$=Un(q.getFullYear(),H?0:q.getMonth(),T||H?1:q.getDate()),B=ae($*e,3);
if(T||H){let Q=T?N/a:0,U=H?N/u:0,b=D==B?D:ae(Un($.getFullYear()+U,$.getMonth()+Q,1)*e,3),j=new Date(Ee(b/e)),C=j.getFullYear(),I=j.getMonth();for(let F=0;b<=O;F++){
let ee=Un(C+U*F,I+Q*F,1),R=ee-g(ae(ee*e,3));b=ae((+ee+R)*e,3),b<=O&&k.push(b)}}else{let Q=N>=s?s:N,U=et(P)-et(D),b=B+U+an(D-B,Q);k.push(b);let j=g(b),C=j.getHours()+
j.getMinutes()/o+j.getSeconds()/l,I=N/l,F=w.axes[L]._space,ee=G/F;for(;b=ae(b+N,e==1?0:3),!(b>O);)if(I>1){let R=et(ae(C+I,6))%24,te=g(b).getHours()-R;te>1&&(te=
-1),b-=te*l,C=(C+I)%24;let fe=k[k.length-1];ae((b-fe)/N,3)*ee>=.7&&k.push(b)}else k.push(b)}return k}}return[m,d,y]}var[$r,Jr,Zr]=Xo(1),[Qr,Xr,ef]=Xo(.001);Ul(2,
-53,53,[1]);function wo(e,i){return e.map(o=>o.map((l,s)=>s==0||s==8||l==null?l:i(s==1||o[8]==0?l:o[1]+l)))}function So(e,i){return(o,l,s,a,u)=>{let h=i.find(P=>u>=
P[0])||i[i.length-1],m,d,y,g,w,L;return l.map(P=>{let O=e(P),N=O.getFullYear(),G=O.getMonth(),k=O.getDate(),H=O.getHours(),T=O.getMinutes(),q=O.getSeconds(),D=N!=
m&&h[2]||G!=d&&h[3]||k!=y&&h[4]||H!=g&&h[5]||T!=w&&h[6]||q!=L&&h[7]||h[1];return m=N,d=G,y=k,g=H,w=T,L=q,D(O)})}}function tf(e,i){let o=ci(i);return(l,s,a,u,h)=>s.
map(m=>o(e(m)))}function Un(e,i,o){return new Date(e,i,o)}function _o(e,i){return i(e)}var lf="{YYYY}-{MM}-{DD} {h}:{mm}{aa}";function yo(e,i){return(o,l,s,a)=>a==
null?ii:i(e(l))}function nf(e,i){let o=e.series[i];return o.width?o.stroke(e,i):o.points.width?o.points.stroke(e,i):null}function of(e,i){return e.series[i].fill(
e,i)}var sf={show:!0,live:!0,isolate:!1,mount:br,markers:{show:!0,width:2,stroke:nf,fill:of,dash:"solid"},idx:null,idxs:null,values:[]};function rf(e,i){let o=e.
cursor.points,l=ft(),s=o.size(e,i);ge(l,Nl,s),ge(l,Wl,s);let a=s/-2;ge(l,"marginLeft",a),ge(l,"marginTop",a);let u=o.width(e,i,s);return u&&ge(l,"borderWidth",u),
l}function ff(e,i){let o=e.series[i].points;return o._fill||o._stroke}function uf(e,i){let o=e.series[i].points;return o._stroke||o._fill}function cf(e,i){return e.
series[i].points.size}var Bn=[0,0];function af(e,i,o){return Bn[0]=i,Bn[1]=o,Bn}function nn(e,i,o,l=!0){return s=>{s.button==0&&(!l||s.target==i)&&o(s)}}function Kn(e,i,o,l=!0){
return s=>{(!l||s.target==i)&&o(s)}}var pf={show:!0,x:!0,y:!0,lock:!1,move:af,points:{one:!1,show:rf,size:cf,width:0,stroke:uf,fill:ff},bind:{mousedown:nn,mouseup:nn,
click:nn,dblclick:nn,mousemove:Kn,mouseleave:Kn,mouseenter:Kn},drag:{setScale:!0,x:!0,y:!1,dist:0,uni:null,click:(e,i)=>{i.stopPropagation(),i.stopImmediatePropagation()},
_x:!1,_y:!1},focus:{dist:(e,i,o,l,s)=>l-s,prox:-1,bias:0},hover:{skip:[void 0],prox:null,bias:0},left:-10,top:-10,idx:null,dataIdx:null,idxs:null,event:null},es={
show:!0,stroke:"rgba(0,0,0,0.07)",width:2},pi=be({},es,{filter:Wo}),ts=be({},pi,{size:10}),ls=be({},es,{show:!1}),hi='12px system-ui, -apple-system, "Segoe UI",\
 Roboto, "Helvetica Neue", Arial, "Noto Sans", sans-serif, "Apple Color Emoji", "Segoe UI Emoji", "Segoe UI Symbol", "Noto Color Emoji"',ns="bold "+hi,is=1.5,vo={
show:!0,scale:"x",stroke:ni,space:50,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:ns,side:2,grid:pi,ticks:ts,border:ls,font:hi,lineGap:is,rotate:0},
hf="Value",mf="Time",ko={show:!0,scale:"x",auto:!1,sorted:1,min:ce,max:-ce,idxs:[]};function df(e,i,o,l,s){return i.map(a=>a==null?"":fi(a))}function gf(e,i,o,l,s,a,u){
let h=[],m=Ht.get(s)||0;o=u?o:ae(an(o,s),m);for(let d=o;d<=l;d=ae(d+s,m))h.push(Object.is(d,-0)?0:d);return h}function Qn(e,i,o,l,s,a,u){let h=[],m=e.scales[e.axes[i].
scale].log,d=m==10?Dt:Oo,y=et(d(o));s=Tl(m,y),m==10&&(s=Jt[gt(s,Jt)]);let g=o,w=s*m;m==10&&(w=Jt[gt(w,Jt)]);do h.push(g),g=g+s,m==10&&!Ht.has(g)&&(g=ae(g,Ht.get(
s))),g>=w&&(s=g,w=s*m,m==10&&(w=Jt[gt(w,Jt)]));while(g<=l);return h}function wf(e,i,o,l,s,a,u){let m=e.scales[e.axes[i].scale].asinh,d=l>m?Qn(e,i,Ue(m,o),l,s):[
m],y=l>=0&&o<=0?[0]:[];return(o<-m?Qn(e,i,Ue(m,-l),-o,s):[m]).reverse().map(w=>-w).concat(y,d)}var os=/./,Sf=/[12357]/,_f=/[125]/,To=/1/,Xn=(e,i,o,l)=>e.map((s,a)=>i==
4&&s==0||a%l==0&&o.test(s.toExponential()[s<0?1:0])?s:null);function yf(e,i,o,l,s){let a=e.axes[o],u=a.scale,h=e.scales[u],m=e.valToPos,d=a._space,y=m(10,u),g=m(
9,u)-y>=d?os:m(7,u)-y>=d?Sf:m(5,u)-y>=d?_f:To;if(g==To){let w=Ae(m(1,u)-y);if(w<d)return Xn(i.slice().reverse(),h.distr,g,ut(d/w)).reverse()}return Xn(i,h.distr,
g,1)}function vf(e,i,o,l,s){let a=e.axes[o],u=a.scale,h=a._space,m=e.valToPos,d=Ae(m(1,u)-m(2,u));return d<h?Xn(i.slice().reverse(),3,os,ut(h/d)).reverse():i}function kf(e,i,o,l){
return l==null?ii:i==null?"":fi(i)}var bo={show:!0,scale:"y",stroke:ni,space:30,gap:5,alignTo:1,size:50,labelGap:0,labelSize:30,labelFont:ns,side:3,grid:pi,ticks:ts,
border:ls,font:hi,lineGap:is,rotate:0};function Tf(e,i){let o=3+(e||1)*2;return ae(o*i,3)}function bf(e,i){let{scale:o,idxs:l}=e.series[0],s=e._data[0],a=e.valToPos(
s[l[0]],o,!0),u=e.valToPos(s[l[1]],o,!0),h=Ae(u-a),m=e.series[i],d=h/(m.points.space*oe);return l[1]-l[0]<=d}var xo={scale:null,auto:!0,sorted:0,min:ce,max:-ce},
ss=(e,i,o,l,s)=>s,Mo={show:!0,auto:!0,sorted:0,gaps:ss,alpha:1,facets:[be({},xo,{scale:"x"}),be({},xo,{scale:"y"})]},Eo={scale:"y",auto:!0,sorted:0,show:!0,spanGaps:!1,
gaps:ss,alpha:1,points:{show:bf,filter:null},values:null,min:ce,max:-ce,idxs:[],path:null,clip:null};function xf(e,i,o,l,s){return o/10}var rs={time:!0,auto:!0,
distr:1,log:10,asinh:1,min:null,max:null,dir:1,ori:0},Mf=be({},rs,{time:!1,ori:1}),Ao={};function fs(e,i){let o=Ao[e];return o||(o={key:e,plots:[],sub(l){o.plots.
push(l)},unsub(l){o.plots=o.plots.filter(s=>s!=l)},pub(l,s,a,u,h,m,d){for(let y=0;y<o.plots.length;y++)o.plots[y]!=s&&o.plots[y].pub(l,s,a,u,h,m,d)}},e!=null&&(Ao[e]=
o)),o}var Ml=1,ei=2;function el(e,i,o){let l=e.mode,s=e.series[i],a=l==2?e._data[i]:e._data,u=e.scales,h=e.bbox,m=a[0],d=l==2?a[1]:a[i],y=l==2?u[s.facets[0].scale]:
u[e.series[0].scale],g=l==2?u[s.facets[1].scale]:u[s.scale],w=h.left,L=h.top,P=h.width,O=h.height,N=e.valToPosH,G=e.valToPosV;return y.ori==0?o(s,m,d,y,g,N,G,w,
L,P,O,mn,Al,gn,cs,ps):o(s,m,d,y,g,G,N,L,w,O,P,dn,Dl,gi,as,hs)}function mi(e,i){let o=0,l=0,s=ne(e.bands,ui);for(let a=0;a<s.length;a++){let u=s[a];u.series[0]==
i?o=u.dir:u.series[1]==i&&(u.dir==1?l|=1:l|=2)}return[o,l==1?-1:l==2?1:l==3?2:0]}function Ef(e,i,o,l,s){let a=e.mode,u=e.series[i],h=a==2?u.facets[1].scale:u.scale,
m=e.scales[h];return s==-1?m.min:s==1?m.max:m.distr==3?m.dir==1?m.min:m.max:0}function Pt(e,i,o,l,s,a){return el(e,i,(u,h,m,d,y,g,w,L,P,O,N)=>{let G=u.pxRound,k=d.
dir*(d.ori==0?1:-1),H=d.ori==0?Al:Dl,T,q;k==1?(T=o,q=l):(T=l,q=o);let D=G(g(h[T],d,O,L)),$=G(w(m[T],y,N,P)),B=G(g(h[q],d,O,L)),Q=G(w(a==1?y.max:y.min,y,N,P)),U=new Path2D(
s);return H(U,B,Q),H(U,D,Q),H(U,D,$),U})}function hn(e,i,o,l,s,a){let u=null;if(e.length>0){u=new Path2D;let h=i==0?gn:gi,m=o;for(let g=0;g<e.length;g++){let w=e[g];
if(w[1]>w[0]){let L=w[0]-m;L>0&&h(u,m,l,L,l+a),m=w[1]}}let d=o+s-m,y=10;d>0&&h(u,m,l-y/2,d,l+a+y)}return u}function Af(e,i,o){let l=e[e.length-1];l&&l[0]==i?l[1]=
o:e.push([i,o])}function di(e,i,o,l,s,a,u){let h=[],m=e.length;for(let d=s==1?o:l;d>=o&&d<=l;d+=s)if(i[d]===null){let g=d,w=d;if(s==1)for(;++d<=l&&i[d]===null;)
w=d;else for(;--d>=o&&i[d]===null;)w=d;let L=a(e[g]),P=w==g?L:a(e[w]),O=g-s;L=u<=0&&O>=0&&O<m?a(e[O]):L;let G=w+s;P=u>=0&&G>=0&&G<m?a(e[G]):P,P>=L&&h.push([L,P])}
return h}function Do(e){return e==0?No:e==1?Ee:i=>$t(i,e)}function us(e){let i=e==0?mn:dn,o=e==0?(s,a,u,h,m,d)=>{s.arcTo(a,u,h,m,d)}:(s,a,u,h,m,d)=>{s.arcTo(u,a,
m,h,d)},l=e==0?(s,a,u,h,m)=>{s.rect(a,u,h,m)}:(s,a,u,h,m)=>{s.rect(u,a,m,h)};return(s,a,u,h,m,d=0,y=0)=>{d==0&&y==0?l(s,a,u,h,m):(d=wt(d,h/2,m/2),y=wt(y,h/2,m/2),
i(s,a+d,u),o(s,a+h,u,a+h,u+m,d),o(s,a+h,u+m,a,u+m,y),o(s,a,u+m,a,u,y),o(s,a,u,a+h,u,d),s.closePath())}}var mn=(e,i,o)=>{e.moveTo(i,o)},dn=(e,i,o)=>{e.moveTo(o,i)},
Al=(e,i,o)=>{e.lineTo(i,o)},Dl=(e,i,o)=>{e.lineTo(o,i)},gn=us(0),gi=us(1),cs=(e,i,o,l,s,a)=>{e.arc(i,o,l,s,a)},as=(e,i,o,l,s,a)=>{e.arc(o,i,l,s,a)},ps=(e,i,o,l,s,a,u)=>{
e.bezierCurveTo(i,o,l,s,a,u)},hs=(e,i,o,l,s,a,u)=>{e.bezierCurveTo(o,i,s,l,u,a)};function ms(e){return(i,o,l,s,a)=>el(i,o,(u,h,m,d,y,g,w,L,P,O,N)=>{let{pxRound:G,
points:k}=u,H,T;d.ori==0?(H=mn,T=cs):(H=dn,T=as);let q=ae(k.width*oe,3),D=(k.size-k.width)/2*oe,$=ae(D*2,3),B=new Path2D,Q=new Path2D,{left:U,top:b,width:j,height:C}=i.
bbox;gn(Q,U-$,b-$,j+$*2,C+$*2);let I=F=>{if(m[F]!=null){let ee=G(g(h[F],d,O,L)),R=G(w(m[F],y,N,P));H(B,ee+D,R),T(B,ee,R,D,0,on*2)}};if(a)a.forEach(I);else for(let F=l;F<=
s;F++)I(F);return{stroke:q>0?B:null,fill:B,clip:Q,flags:Ml|ei}})}function ds(e){return(i,o,l,s,a,u)=>{l!=s&&(a!=l&&u!=l&&e(i,o,l),a!=s&&u!=s&&e(i,o,s),e(i,o,u))}}
var Df=ds(Al),Pf=ds(Dl);function gs(e){let i=ne(e?.alignGaps,0);return(o,l,s,a)=>el(o,l,(u,h,m,d,y,g,w,L,P,O,N)=>{[s,a]=un(m,s,a);let G=u.pxRound,k=C=>G(g(C,d,O,
L)),H=C=>G(w(C,y,N,P)),T,q;d.ori==0?(T=Al,q=Df):(T=Dl,q=Pf);let D=d.dir*(d.ori==0?1:-1),$={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Ml},B=$.
stroke,Q=!1;if(a-s>=O*4){let C=z=>o.posToVal(z,d.key,!0),I=null,F=null,ee,R,Be,we=k(h[D==1?s:a]),te=k(h[s]),fe=k(h[a]),J=C(D==1?te+1:fe-1);for(let z=D==1?s:a;z>=
s&&z<=a;z+=D){let xe=h[z],Se=(D==1?xe<J:xe>J)?we:k(xe),se=m[z];Se==we?se!=null?(R=se,I==null?(T(B,Se,H(R)),ee=I=F=R):R<I?I=R:R>F&&(F=R)):se===null&&(Q=!0):(I!=null&&
q(B,we,H(I),H(F),H(ee),H(R)),se!=null?(R=se,T(B,Se,H(R)),I=F=ee=R):(I=F=null,se===null&&(Q=!0)),we=Se,J=C(we+D))}I!=null&&I!=F&&Be!=we&&q(B,we,H(I),H(F),H(ee),H(
R))}else for(let C=D==1?s:a;C>=s&&C<=a;C+=D){let I=m[C];I===null?Q=!0:I!=null&&T(B,k(h[C]),H(I))}let[b,j]=mi(o,l);if(u.fill!=null||b!=0){let C=$.fill=new Path2D(
B),I=u.fillTo(o,l,u.min,u.max,b),F=H(I),ee=k(h[s]),R=k(h[a]);D==-1&&([R,ee]=[ee,R]),T(C,R,F),T(C,ee,F)}if(!u.spanGaps){let C=[];Q&&C.push(...di(h,m,s,a,D,k,i)),
$.gaps=C=u.gaps(o,l,s,a,C),$.clip=hn(C,d.ori,L,P,O,N)}return j!=0&&($.band=j==2?[Pt(o,l,s,a,B,-1),Pt(o,l,s,a,B,1)]:Pt(o,l,s,a,B,j)),$})}function Lf(e){let i=ne(
e.align,1),o=ne(e.ascDesc,!1),l=ne(e.alignGaps,0),s=ne(e.extend,!1);return(a,u,h,m)=>el(a,u,(d,y,g,w,L,P,O,N,G,k,H)=>{[h,m]=un(g,h,m);let T=d.pxRound,{left:q,width:D}=a.
bbox,$=te=>T(P(te,w,k,N)),B=te=>T(O(te,L,H,G)),Q=w.ori==0?Al:Dl,U={stroke:new Path2D,fill:null,clip:null,band:null,gaps:null,flags:Ml},b=U.stroke,j=w.dir*(w.ori==
0?1:-1),C=B(g[j==1?h:m]),I=$(y[j==1?h:m]),F=I,ee=I;s&&i==-1&&(ee=q,Q(b,ee,C)),Q(b,I,C);for(let te=j==1?h:m;te>=h&&te<=m;te+=j){let fe=g[te];if(fe==null)continue;
let J=$(y[te]),z=B(fe);i==1?Q(b,J,C):Q(b,F,z),Q(b,J,z),C=z,F=J}let R=F;s&&i==1&&(R=q+D,Q(b,R,C));let[Be,we]=mi(a,u);if(d.fill!=null||Be!=0){let te=U.fill=new Path2D(
b),fe=d.fillTo(a,u,d.min,d.max,Be),J=B(fe);Q(te,R,J),Q(te,ee,J)}if(!d.spanGaps){let te=[];te.push(...di(y,g,h,m,j,$,l));let fe=d.width*oe/2,J=o||i==1?fe:-fe,z=o||
i==-1?-fe:fe;te.forEach(xe=>{xe[0]+=J,xe[1]+=z}),U.gaps=te=d.gaps(a,u,h,m,te),U.clip=hn(te,w.ori,N,G,k,H)}return we!=0&&(U.band=we==2?[Pt(a,u,h,m,b,-1),Pt(a,u,h,
m,b,1)]:Pt(a,u,h,m,b,we)),U})}function Po(e,i,o,l,s,a,u=ce){if(e.length>1){let h=null;for(let m=0,d=1/0;m<e.length;m++)if(i[m]!==void 0){if(h!=null){let y=Ae(e[m]-
e[h]);y<d&&(d=y,u=Ae(o(e[m],l,s,a)-o(e[h],l,s,a)))}h=m}}return u}function Cf(e){e=e||Yl;let i=ne(e.size,[.6,ce,1]),o=e.align||0,l=e.gap||0,s=e.radius;s=s==null?
[0,0]:typeof s=="number"?[s,0]:s;let a=X(s),u=1-i[0],h=ne(i[1],ce),m=ne(i[2],1),d=ne(e.disp,Yl),y=ne(e.each,L=>{}),{fill:g,stroke:w}=d;return(L,P,O,N)=>el(L,P,(G,k,H,T,q,D,$,B,Q,U,b)=>{
let j=G.pxRound,C=o,I=l*oe,F=h*oe,ee=m*oe,R,Be;T.ori==0?[R,Be]=a(L,P):[Be,R]=a(L,P);let we=T.dir*(T.ori==0?1:-1),te=T.ori==0?gn:gi,fe=T.ori==0?y:(E,pe,Me,il,Gt,_t,It)=>{
y(E,pe,Me,Gt,il,It,_t)},J=ne(L.bands,ui).find(E=>E.series[0]==P),z=J!=null?J.dir:0,xe=G.fillTo(L,P,G.min,G.max,z),Ne=j($(xe,q,b,Q)),Se,se,ct,qe=U,ye=j(G.width*oe),
St=!1,Mt=null,lt=null,Lt=null,tl=null;g!=null&&(ye==0||w!=null)&&(St=!0,Mt=g.values(L,P,O,N),lt=new Map,new Set(Mt).forEach(E=>{E!=null&&lt.set(E,new Path2D)}),
ye>0&&(Lt=w.values(L,P,O,N),tl=new Map,new Set(Lt).forEach(E=>{E!=null&&tl.set(E,new Path2D)})));let{x0:ll,size:Pl}=d;if(ll!=null&&Pl!=null){C=1,k=ll.values(L,P,
O,N),ll.unit==2&&(k=k.map(Me=>L.posToVal(B+Me*U,T.key,!0)));let E=Pl.values(L,P,O,N);Pl.unit==2?se=E[0]*U:se=D(E[0],T,U,B)-D(0,T,U,B),qe=Po(k,H,D,T,U,B,qe),ct=qe-
se+I}else qe=Po(k,H,D,T,U,B,qe),ct=qe*u+I,se=qe-ct;ct<1&&(ct=0),ye>=se/2&&(ye=0),ct<5&&(j=No);let Bl=ct>0,Nt=qe-ct-(Bl?ye:0);se=j(Zn(Nt,ee,F)),Se=(C==0?se/2:C==
we?0:se)-C*we*((C==0?I/2:0)+(Bl?ye/2:0));let We={stroke:null,fill:null,clip:null,band:null,gaps:null,flags:0},nl=St?null:new Path2D,Et=null;if(J!=null)Et=L.data[J.
series[1]];else{let{y0:E,y1:pe}=d;E!=null&&pe!=null&&(H=pe.values(L,P,O,N),Et=E.values(L,P,O,N))}let Wt=R*se,K=Be*se;for(let E=we==1?O:N;E>=O&&E<=N;E+=we){let pe=H[E];
if(pe==null)continue;if(Et!=null){let Ke=Et[E]??0;if(pe-Ke==0)continue;Ne=$(Ke,q,b,Q)}let Me=T.distr!=2||d!=null?k[E]:E,il=D(Me,T,U,B),Gt=$(ne(pe,xe),q,b,Q),_t=j(
il-Se),It=j(Ue(Gt,Ne)),$e=j(wt(Gt,Ne)),nt=It-$e;if(pe!=null){let Ke=pe<0?K:Wt,at=pe<0?Wt:K;St?(ye>0&&Lt[E]!=null&&te(tl.get(Lt[E]),_t,$e+et(ye/2),se,Ue(0,nt-ye),
Ke,at),Mt[E]!=null&&te(lt.get(Mt[E]),_t,$e+et(ye/2),se,Ue(0,nt-ye),Ke,at)):te(nl,_t,$e+et(ye/2),se,Ue(0,nt-ye),Ke,at),fe(L,P,E,_t-ye/2,$e,se+ye,nt)}}return ye>0?
We.stroke=St?tl:nl:St||(We._fill=G.width==0?G._fill:G._stroke??G._fill,We.width=0),We.fill=St?lt:nl,We})}function zf(e,i){let o=ne(i?.alignGaps,0);return(l,s,a,u)=>el(
l,s,(h,m,d,y,g,w,L,P,O,N,G)=>{[a,u]=un(d,a,u);let k=h.pxRound,H=R=>k(w(R,y,N,P)),T=R=>k(L(R,g,G,O)),q,D,$;y.ori==0?(q=mn,$=Al,D=ps):(q=dn,$=Dl,D=hs);let B=y.dir*
(y.ori==0?1:-1),Q=H(m[B==1?a:u]),U=Q,b=[],j=[];for(let R=B==1?a:u;R>=a&&R<=u;R+=B)if(d[R]!=null){let we=m[R],te=H(we);b.push(U=te),j.push(T(d[R]))}let C={stroke:e(
b,j,q,$,D,k),fill:null,clip:null,band:null,gaps:null,flags:Ml},I=C.stroke,[F,ee]=mi(l,s);if(h.fill!=null||F!=0){let R=C.fill=new Path2D(I),Be=h.fillTo(l,s,h.min,
h.max,F),we=T(Be);$(R,U,we),$(R,Q,we)}if(!h.spanGaps){let R=[];R.push(...di(m,d,a,u,B,H,o)),C.gaps=R=h.gaps(l,s,a,u,R),C.clip=hn(R,y.ori,P,O,N,G)}return ee!=0&&
(C.band=ee==2?[Pt(l,s,a,u,I,-1),Pt(l,s,a,u,I,1)]:Pt(l,s,a,u,I,ee)),C})}function Vf(e){return zf(Rf,e)}function Rf(e,i,o,l,s,a){let u=e.length;if(u<2)return null;
let h=new Path2D;if(o(h,e[0],i[0]),u==2)l(h,e[1],i[1]);else{let m=Array(u),d=Array(u-1),y=Array(u-1),g=Array(u-1);for(let w=0;w<u-1;w++)y[w]=i[w+1]-i[w],g[w]=e[w+
1]-e[w],d[w]=y[w]/g[w];m[0]=d[0];for(let w=1;w<u-1;w++)d[w]===0||d[w-1]===0||d[w-1]>0!=d[w]>0?m[w]=0:(m[w]=3*(g[w-1]+g[w])/((2*g[w]+g[w-1])/d[w-1]+(g[w]+2*g[w-1])/
d[w]),isFinite(m[w])||(m[w]=0));m[u-1]=d[u-2];for(let w=0;w<u-1;w++)s(h,e[w]+g[w]/3,i[w]+m[w]*g[w]/3,e[w+1]-g[w]/3,i[w+1]-m[w+1]*g[w]/3,e[w+1],i[w+1])}return h}
var ti=new Set;function Lo(){for(let e of ti)e.syncRect(!0)}El&&(Qt(mr,kl,Lo),Qt(dr,kl,Lo,!0),Qt(sn,kl,()=>{Re.pxRatio=oe}));var Ff=gs(),Of=ms();function Co(e,i,o,l){
return(l?[e[0],e[1]].concat(e.slice(2)):[e[0]].concat(e.slice(1))).map((a,u)=>li(a,u,i,o))}function Hf(e,i){return e.map((o,l)=>l==0?{}:be({},i,o))}function li(e,i,o,l){
return be({},i==0?o:l,e)}function ws(e,i,o){return i==null?bl:[i,o]}var Nf=ws;function Wf(e,i,o){return i==null?bl:rn(i,o,ri,!0)}function Ss(e,i,o,l){return i==
null?bl:cn(i,o,e.scales[l].log,!1)}var Gf=Ss;function _s(e,i,o,l){return i==null?bl:si(i,o,e.scales[l].log,!1)}var If=_s;function Yf(e,i,o,l,s){let a=Ue(uo(e),uo(
i)),u=i-e,h=gt(s/l*u,o);do{let m=o[h],d=l*m/u;if(d>=s&&a+(m<5?Ht.get(m):0)<=17)return[m,d]}while(++h<o.length);return[0,0]}function zo(e){let i,o;return e=e.replace(
/(\d+)px/,(l,s)=>(i=Ee((o=+s)*oe))+"px"),[e,i,o]}function Uf(e){e.show&&[e.font,e.labelFont].forEach(i=>{let o=ae(i[2]*oe,1);i[0]=i[0].replace(/[0-9.]+px/,o+"px"),
i[1]=o})}function Re(e,i,o){let l={mode:ne(e.mode,1)},s=l.mode;function a(t,n,r,f){let c=n.valToPct(t);return f+r*(n.dir==-1?1-c:c)}function u(t,n,r,f){let c=n.
valToPct(t);return f+r*(n.dir==-1?c:1-c)}function h(t,n,r,f){return n.ori==0?a(t,n,r,f):u(t,n,r,f)}l.valToPosH=a,l.valToPosV=u;let m=!1;l.status=0;let d=l.root=
ft(Js);if(e.id!=null&&(d.id=e.id),Xe(d,e.class),e.title){let t=ft(Xs,d);t.textContent=e.title}let y=dt("canvas"),g=l.ctx=y.getContext("2d"),w=ft(er,d);Qt("click",
w,t=>{t.target===P&&(he!=dl||_e!=gl)&&Oe.click(l,t)},!0);let L=l.under=ft(tr,w);w.appendChild(y);let P=l.over=ft(lr,w);e=xl(e);let O=+ne(e.pxAlign,1),N=Do(O);(e.
plugins||[]).forEach(t=>{t.opts&&(e=t.opts(l,e)||e)});let G=e.ms||.001,k=l.series=s==1?Co(e.series||[],ko,Eo,!1):Hf(e.series||[null],Mo),H=l.axes=Co(e.axes||[],
vo,bo,!0),T=l.scales={},q=l.bands=e.bands||[];q.forEach(t=>{t.fill=X(t.fill||null),t.dir=ne(t.dir,-1)});let D=s==2?k[1].facets[0].scale:k[0].scale,$={axes:Rs,series:Ps},
B=(e.drawOrder||["axes","series"]).map(t=>$[t]);function Q(t){let n=t.distr==3?r=>Dt(r>0?r:t.clamp(l,r,t.min,t.max,t.key)):t.distr==4?r=>Yn(r,t.asinh):t.distr==
100?r=>t.fwd(r):r=>r;return r=>{let f=n(r),{_min:c,_max:p}=t,S=p-c;return(f-c)/S}}function U(t){let n=T[t];if(n==null){let r=(e.scales||Yl)[t]||Yl;if(r.from!=null){
U(r.from);let f=be({},T[r.from],r,{key:t});f.valToPct=Q(f),T[t]=f}else{n=T[t]=be({},t==D?rs:Mf,r),n.key=t;let f=n.time,c=n.range,p=Ot(c);if((t!=D||s==2&&!f)&&(p&&
(c[0]==null||c[1]==null)&&(c={min:c[0]==null?so:{mode:1,hard:c[0],soft:c[0]},max:c[1]==null?so:{mode:1,hard:c[1],soft:c[1]}},p=!1),!p&&pn(c))){let S=c;c=(_,v,x)=>v==
null?bl:rn(v,x,S)}n.range=X(c||(f?Nf:t==D?n.distr==3?Gf:n.distr==4?If:ws:n.distr==3?Ss:n.distr==4?_s:Wf)),n.auto=X(p?!1:n.auto),n.clamp=X(n.clamp||xf),n._min=n.
_max=null,n.valToPct=Q(n)}}}U("x"),U("y"),s==1&&k.forEach(t=>{U(t.scale)}),H.forEach(t=>{U(t.scale)});for(let t in e.scales)U(t);let b=T[D],j=b.distr,C,I;b.ori==
0?(Xe(d,Zs),C=a,I=u):(Xe(d,Qs),C=u,I=a);let F={};for(let t in T){let n=T[t];(n.min!=null||n.max!=null)&&(F[t]={min:n.min,max:n.max},n.min=n.max=null)}let ee=e.tzDate||
(t=>new Date(Ee(t/G))),R=e.fmtDate||ci,Be=G==1?Zr(ee):ef(ee),we=So(ee,wo(G==1?Jr:Xr,R)),te=yo(ee,_o(lf,R)),fe=[],J=l.legend=be({},sf,e.legend),z=l.cursor=be({},
pf,{drag:{y:s==2}},e.cursor),xe=J.show,Ne=z.show,Se=J.markers;J.idxs=fe,Se.width=X(Se.width),Se.dash=X(Se.dash),Se.stroke=X(Se.stroke),Se.fill=X(Se.fill);let se,
ct,qe,ye=[],St=[],Mt,lt=!1,Lt={};if(J.live){let t=k[1]?k[1].values:null;lt=t!=null,Mt=lt?t(l,1,0):{_:0};for(let n in Mt)Lt[n]=ii}if(xe)if(se=dt("table",fr,d),qe=
dt("tbody",null,se),J.mount(l,se),lt){ct=dt("thead",null,se,qe);let t=dt("tr",null,ct);dt("th",null,t);for(var tl in Mt)dt("th",ji,t).textContent=tl}else Xe(se,
cr),J.live&&Xe(se,ur);let ll={show:!0},Pl={show:!1};function Bl(t,n){if(n==0&&(lt||!J.live||s==2))return bl;let r=[],f=dt("tr",ar,qe,qe.childNodes[n]);Xe(f,t.class),
t.show||Xe(f,Zt);let c=dt("th",null,f);if(Se.show){let _=ft(pr,c);if(n>0){let v=Se.width(l,n);v&&(_.style.border=v+"px "+Se.dash(l,n)+" "+Se.stroke(l,n)),_.style.
background=Se.fill(l,n)}}let p=ft(ji,c);t.label instanceof HTMLElement?p.appendChild(t.label):p.textContent=t.label,n>0&&(Se.show||(p.style.color=t.width>0?Se.stroke(
l,n):Se.fill(l,n)),We("click",c,_=>{if(z._lock)return;Ut(_);let v=k.indexOf(t);if((_.ctrlKey||_.metaKey)!=J.isolate){let x=k.some((M,A)=>A>0&&A!=v&&M.show);k.forEach(
(M,A)=>{A>0&&vt(A,x?A==v?ll:Pl:ll,!0,Te.setSeries)})}else vt(v,{show:!t.show},!0,Te.setSeries)},!1),sl&&We(Zi,c,_=>{z._lock||(Ut(_),vt(k.indexOf(t),Sl,!0,Te.setSeries))},
!1));for(var S in Mt){let _=dt("td",hr,f);_.textContent="--",r.push(_)}return[f,r]}let Nt=new Map;function We(t,n,r,f=!0){let c=Nt.get(n)||{},p=z.bind[t](l,n,r,
f);p&&(Qt(t,n,c[t]=p),Nt.set(n,c))}function nl(t,n,r){let f=Nt.get(n)||{};for(let c in f)(t==null||c==t)&&(Jn(c,n,f[c]),delete f[c]);t==null&&Nt.delete(n)}let Et=0,
Wt=0,K=0,E=0,pe=0,Me=0,il=pe,Gt=Me,_t=K,It=E,$e=0,nt=0,Ke=0,at=0;l.bbox={};let wn=!1,Kl=!1,ol=!1,Yt=!1,jl=!1,it=!1;function Sn(t,n,r){(r||t!=l.width||n!=l.height)&&
wi(t,n),al(!1),ol=!0,Kl=!0,pl()}function wi(t,n){l.width=Et=K=t,l.height=Wt=E=n,pe=Me=0,Ts(),bs();let r=l.bbox;$e=r.left=$t(pe*oe,.5),nt=r.top=$t(Me*oe,.5),Ke=r.
width=$t(K*oe,.5),at=r.height=$t(E*oe,.5)}let ys=3;function vs(){let t=!1,n=0;for(;!t;){n++;let r=zs(n),f=Vs(n);t=n==ys||r&&f,t||(wi(l.width,l.height),Kl=!0)}}function ks({
width:t,height:n}){Sn(t,n)}l.setSize=ks;function Ts(){let t=!1,n=!1,r=!1,f=!1;H.forEach((c,p)=>{if(c.show&&c._show){let{side:S,_size:_}=c,v=S%2,x=c.label!=null?
c.labelSize:0,M=_+x;M>0&&(v?(K-=M,S==3?(pe+=M,f=!0):r=!0):(E-=M,S==0?(Me+=M,t=!0):n=!0))}}),Bt[0]=t,Bt[1]=r,Bt[2]=n,Bt[3]=f,K-=Ct[1]+Ct[3],pe+=Ct[3],E-=Ct[2]+Ct[0],
Me+=Ct[0]}function bs(){let t=pe+K,n=Me+E,r=pe,f=Me;function c(p,S){switch(p){case 1:return t+=S,t-S;case 2:return n+=S,n-S;case 3:return r-=S,r+S;case 0:return f-=
S,f+S}}H.forEach((p,S)=>{if(p.show&&p._show){let _=p.side;p._pos=c(_,p._size),p.label!=null&&(p._lpos=c(_,p.labelSize))}})}if(z.dataIdx==null){let t=z.hover,n=t.
skip=new Set(t.skip??[]);n.add(void 0);let r=t.prox=X(t.prox),f=t.bias??=0;z.dataIdx=(c,p,S,_)=>{if(p==0)return S;let v=S,x=r(c,p,S,_)??ce,M=x>=0&&x<ce,A=b.ori==
0?K:E,Y=z.left,ie=i[0],le=i[p];if(n.has(le[S])){v=null;let Z=null,W=null,V;if(f==0||f==-1)for(V=S;Z==null&&V-- >0;)n.has(le[V])||(Z=V);if(f==0||f==1)for(V=S;W==
null&&V++<le.length;)n.has(le[V])||(W=V);if(Z!=null||W!=null)if(M){let de=Z==null?-1/0:C(ie[Z],b,A,0),ve=W==null?1/0:C(ie[W],b,A,0),Ve=Y-de,ue=ve-Y;Ve<=ue?Ve<=x&&
(v=Z):ue<=x&&(v=W)}else v=W==null?Z:Z==null?W:S-Z<=W-S?Z:W}else M&&Ae(Y-C(ie[S],b,A,0))>x&&(v=null);return v}}let Ut=t=>{z.event=t};z.idxs=fe,z._lock=!1;let He=z.
points;He.show=X(He.show),He.size=X(He.size),He.stroke=X(He.stroke),He.width=X(He.width),He.fill=X(He.fill);let yt=l.focus=be({},e.focus||{alpha:.3},z.focus),sl=yt.
prox>=0,rl=sl&&He.one,ot=[],fl=[],ul=[];function Si(t,n){let r=He.show(l,n);if(r instanceof HTMLElement)return Xe(r,rr),Xe(r,t.class),xt(r,-10,-10,K,E),P.insertBefore(
r,ot[n]),r}function _i(t,n){if(s==1||n>0){let r=s==1&&T[t.scale].time,f=t.value;t.value=r?po(f)?yo(ee,_o(f,R)):f||te:f||kf,t.label=t.label||(r?mf:hf)}if(rl||n>0){
t.width=t.width==null?1:t.width,t.paths=t.paths||Ff||xr,t.fillTo=X(t.fillTo||Ef),t.pxAlign=+ne(t.pxAlign,O),t.pxRound=Do(t.pxAlign),t.stroke=X(t.stroke||null),t.
fill=X(t.fill||null),t._stroke=t._fill=t._paths=t._focus=null;let r=Tf(Ue(1,t.width),1),f=t.points=be({},{size:r,width:Ue(1,r*.2),stroke:t.stroke,space:r*2,paths:Of,
_stroke:null,_fill:null},t.points);f.show=X(f.show),f.filter=X(f.filter),f.fill=X(f.fill),f.stroke=X(f.stroke),f.paths=X(f.paths),f.pxAlign=t.pxAlign}if(xe){let r=Bl(
t,n);ye.splice(n,0,r[0]),St.splice(n,0,r[1]),J.values.push(null)}if(Ne){fe.splice(n,0,null);let r=null;rl?n==0&&(r=Si(t,n)):n>0&&(r=Si(t,n)),ot.splice(n,0,r),fl.
splice(n,0,0),ul.splice(n,0,0)}ze("addSeries",n)}function xs(t,n){n=n??k.length,t=s==1?li(t,n,ko,Eo):li(t,n,{},Mo),k.splice(n,0,t),_i(k[n],n)}l.addSeries=xs;function Ms(t){
if(k.splice(t,1),xe){J.values.splice(t,1),St.splice(t,1);let n=ye.splice(t,1)[0];nl(null,n.firstChild),n.remove()}Ne&&(fe.splice(t,1),ot.splice(t,1)[0].remove(),
fl.splice(t,1),ul.splice(t,1)),ze("delSeries",t)}l.delSeries=Ms;let Bt=[!1,!1,!1,!1];function Es(t,n){if(t._show=t.show,t.show){let r=t.side%2,f=T[t.scale];f==null&&
(t.scale=r?k[1].scale:D,f=T[t.scale]);let c=f.time;t.size=X(t.size),t.space=X(t.space),t.rotate=X(t.rotate),Ot(t.incrs)&&t.incrs.forEach(S=>{!Ht.has(S)&&Ht.set(
S,Io(S))}),t.incrs=X(t.incrs||(f.distr==2?jr:c?G==1?$r:Qr:Jt)),t.splits=X(t.splits||(c&&f.distr==1?Be:f.distr==3?Qn:f.distr==4?wf:gf)),t.stroke=X(t.stroke),t.grid.
stroke=X(t.grid.stroke),t.ticks.stroke=X(t.ticks.stroke),t.border.stroke=X(t.border.stroke);let p=t.values;t.values=Ot(p)&&!Ot(p[0])?X(p):c?Ot(p)?So(ee,wo(p,R)):
po(p)?tf(ee,p):p||we:p||df,t.filter=X(t.filter||(f.distr>=3&&f.log==10?yf:f.distr==3&&f.log==2?vf:Wo)),t.font=zo(t.font),t.labelFont=zo(t.labelFont),t._size=t.size(
l,null,n,0),t._space=t._rotate=t._incrs=t._found=t._splits=t._values=null,t._size>0&&(Bt[n]=!0,t._el=ft(nr,w))}}function Ll(t,n,r,f){let[c,p,S,_]=r,v=n%2,x=0;return v==
0&&(_||p)&&(x=n==0&&!c||n==2&&!S?Ee(vo.size/3):0),v==1&&(c||S)&&(x=n==1&&!p||n==3&&!_?Ee(bo.size/2):0),x}let yi=l.padding=(e.padding||[Ll,Ll,Ll,Ll]).map(t=>X(ne(
t,Ll))),Ct=l._padding=yi.map((t,n)=>t(l,n,Bt,0)),Fe,De=null,Pe=null,ql=s==1?k[0].idxs:null,pt=null,Cl=!1;function vi(t,n){if(i=t??[],l.data=l._data=i,s==2){Fe=0;
for(let r=1;r<k.length;r++)Fe+=i[r][0].length}else{i.length==0&&(l.data=l._data=i=[[]]),pt=i[0],Fe=pt.length;let r=i;if(j==2){r=i.slice();let f=r[0]=Array(Fe);for(let c=0;c<
Fe;c++)f[c]=c}l._data=i=r}if(al(!0),ze("setData"),j==2&&(ol=!0),n!==!1){let r=b;r.auto(l,Cl)?_n():Vt(D,r.min,r.max),Yt=Yt||z.left>=0,it=!0,pl()}}l.setData=vi;function _n(){
Cl=!0;let t,n;s==1&&(Fe>0?(De=ql[0]=0,Pe=ql[1]=Fe-1,t=i[0][De],n=i[0][Pe],j==2?(t=De,n=Pe):t==n&&(j==3?[t,n]=cn(t,t,b.log,!1):j==4?[t,n]=si(t,t,b.log,!1):b.time?
n=t+Ee(86400/G):[t,n]=rn(t,n,ri,!0))):(De=ql[0]=t=null,Pe=ql[1]=n=null)),Vt(D,t,n)}let $l,cl,yn,vn,kn,Tn,bn,xn,Mn,je;function ki(t,n,r,f,c,p){t??=$i,r??=ui,f??=
"butt",c??=$i,p??="round",t!=$l&&(g.strokeStyle=$l=t),c!=cl&&(g.fillStyle=cl=c),n!=yn&&(g.lineWidth=yn=n),p!=kn&&(g.lineJoin=kn=p),f!=Tn&&(g.lineCap=Tn=f),r!=vn&&
g.setLineDash(vn=r)}function Ti(t,n,r,f){n!=cl&&(g.fillStyle=cl=n),t!=bn&&(g.font=bn=t),r!=xn&&(g.textAlign=xn=r),f!=Mn&&(g.textBaseline=Mn=f)}function En(t,n,r,f,c=0){
if(f.length>0&&t.auto(l,Cl)&&(n==null||n.min==null)){let p=ne(De,0),S=ne(Pe,f.length-1),_=r.min==null?_r(f,p,S,c,t.distr==3):[r.min,r.max];t.min=wt(t.min,r.min=
_[0]),t.max=Ue(t.max,r.max=_[1])}}let bi={min:null,max:null};function As(){for(let f in T){let c=T[f];F[f]==null&&(c.min==null||F[D]!=null&&c.auto(l,Cl))&&(F[f]=
bi)}for(let f in T){let c=T[f];F[f]==null&&c.from!=null&&F[c.from]!=null&&(F[f]=bi)}F[D]!=null&&al(!0);let t={};for(let f in F){let c=F[f];if(c!=null){let p=t[f]=
xl(T[f],Ar);if(c.min!=null)be(p,c);else if(f!=D||s==2)if(Fe==0&&p.from==null){let S=p.range(l,null,null,f);p.min=S[0],p.max=S[1]}else p.min=ce,p.max=-ce}}if(Fe>
0){k.forEach((f,c)=>{if(s==1){let p=f.scale,S=F[p];if(S==null)return;let _=t[p];if(c==0){let v=_.range(l,_.min,_.max,p);_.min=v[0],_.max=v[1],De=gt(_.min,i[0]),
Pe=gt(_.max,i[0]),Pe-De>1&&(i[0][De]<_.min&&De++,i[0][Pe]>_.max&&Pe--),f.min=pt[De],f.max=pt[Pe]}else f.show&&f.auto&&En(_,S,f,i[c],f.sorted);f.idxs[0]=De,f.idxs[1]=
Pe}else if(c>0&&f.show&&f.auto){let[p,S]=f.facets,_=p.scale,v=S.scale,[x,M]=i[c],A=t[_],Y=t[v];A!=null&&En(A,F[_],p,x,p.sorted),Y!=null&&En(Y,F[v],S,M,S.sorted),
f.min=S.min,f.max=S.max}});for(let f in t){let c=t[f],p=F[f];if(c.from==null&&(p==null||p.min==null)){let S=c.range(l,c.min==ce?null:c.min,c.max==-ce?null:c.max,
f);c.min=S[0],c.max=S[1]}}}for(let f in t){let c=t[f];if(c.from!=null){let p=t[c.from];if(p.min==null)c.min=c.max=null;else{let S=c.range(l,p.min,p.max,f);c.min=
S[0],c.max=S[1]}}}let n={},r=!1;for(let f in t){let c=t[f],p=T[f];if(p.min!=c.min||p.max!=c.max){p.min=c.min,p.max=c.max;let S=p.distr;p._min=S==3?Dt(p.min):S==
4?Yn(p.min,p.asinh):S==100?p.fwd(p.min):p.min,p._max=S==3?Dt(p.max):S==4?Yn(p.max,p.asinh):S==100?p.fwd(p.max):p.max,n[f]=r=!0}}if(r){k.forEach((f,c)=>{s==2?c>0&&
n.y&&(f._paths=null):n[f.scale]&&(f._paths=null)});for(let f in n)ol=!0,ze("setScale",f);Ne&&z.left>=0&&(Yt=it=!0)}for(let f in F)F[f]=null}function Ds(t){let n=Zn(
De-1,0,Fe-1),r=Zn(Pe+1,0,Fe-1);for(;t[n]==null&&n>0;)n--;for(;t[r]==null&&r<Fe-1;)r++;return[n,r]}function Ps(){if(Fe>0){let t=k.some(n=>n._focus)&&je!=yt.alpha;
t&&(g.globalAlpha=je=yt.alpha),k.forEach((n,r)=>{if(r>0&&n.show&&(xi(r,!1),xi(r,!0),n._paths==null)){let f=je;je!=n.alpha&&(g.globalAlpha=je=n.alpha);let c=s==2?
[0,i[r][0].length-1]:Ds(i[r]);n._paths=n.paths(l,r,c[0],c[1]),je!=f&&(g.globalAlpha=je=f)}}),k.forEach((n,r)=>{if(r>0&&n.show){let f=je;je!=n.alpha&&(g.globalAlpha=
je=n.alpha),n._paths!=null&&Mi(r,!1);{let c=n._paths!=null?n._paths.gaps:null,p=n.points.show(l,r,De,Pe,c),S=n.points.filter(l,r,p,c);(p||S)&&(n.points._paths=n.
points.paths(l,r,De,Pe,S),Mi(r,!0))}je!=f&&(g.globalAlpha=je=f),ze("drawSeries",r)}}),t&&(g.globalAlpha=je=1)}}function xi(t,n){let r=n?k[t].points:k[t];r._stroke=
r.stroke(l,t),r._fill=r.fill(l,t)}function Mi(t,n){let r=n?k[t].points:k[t],{stroke:f,fill:c,clip:p,flags:S,_stroke:_=r._stroke,_fill:v=r._fill,_width:x=r.width}=r.
_paths;x=ae(x*oe,3);let M=null,A=x%2/2;n&&v==null&&(v=x>0?"#fff":_);let Y=r.pxAlign==1&&A>0;if(Y&&g.translate(A,A),!n){let ie=$e-x/2,le=nt-x/2,Z=Ke+x,W=at+x;M=new Path2D,
M.rect(ie,le,Z,W)}n?An(_,x,r.dash,r.cap,v,f,c,S,p):Ls(t,_,x,r.dash,r.cap,v,f,c,S,M,p),Y&&g.translate(-A,-A)}function Ls(t,n,r,f,c,p,S,_,v,x,M){let A=!1;v!=0&&q.
forEach((Y,ie)=>{if(Y.series[0]==t){let le=k[Y.series[1]],Z=i[Y.series[1]],W=(le._paths||Yl).band;Ot(W)&&(W=Y.dir==1?W[0]:W[1]);let V,de=null;le.show&&W&&vr(Z,De,
Pe)?(de=Y.fill(l,ie)||p,V=le._paths.clip):W=null,An(n,r,f,c,de,S,_,v,x,M,V,W),A=!0}}),A||An(n,r,f,c,p,S,_,v,x,M)}let Ei=Ml|ei;function An(t,n,r,f,c,p,S,_,v,x,M,A){
ki(t,n,r,f,c),(v||x||A)&&(g.save(),v&&g.clip(v),x&&g.clip(x)),A?(_&Ei)==Ei?(g.clip(A),M&&g.clip(M),Zl(c,S),Jl(t,p,n)):_&ei?(Zl(c,S),g.clip(A),Jl(t,p,n)):_&Ml&&(g.
save(),g.clip(A),M&&g.clip(M),Zl(c,S),g.restore(),Jl(t,p,n)):(Zl(c,S),Jl(t,p,n)),(v||x||A)&&g.restore()}function Jl(t,n,r){r>0&&(n instanceof Map?n.forEach((f,c)=>{
g.strokeStyle=$l=c,g.stroke(f)}):n!=null&&t&&g.stroke(n))}function Zl(t,n){n instanceof Map?n.forEach((r,f)=>{g.fillStyle=cl=f,g.fill(r)}):n!=null&&t&&g.fill(n)}
function Cs(t,n,r,f){let c=H[t],p;if(f<=0)p=[0,0];else{let S=c._space=c.space(l,t,n,r,f),_=c._incrs=c.incrs(l,t,n,r,f,S);p=Yf(n,r,_,f,S)}return c._found=p}function Dn(t,n,r,f,c,p,S,_,v,x){
let M=S%2/2;O==1&&g.translate(M,M),ki(_,S,v,x,_),g.beginPath();let A,Y,ie,le,Z=c+(f==0||f==3?-p:p);r==0?(Y=c,le=Z):(A=c,ie=Z);for(let W=0;W<t.length;W++)n[W]!=null&&
(r==0?A=ie=t[W]:Y=le=t[W],g.moveTo(A,Y),g.lineTo(ie,le));g.stroke(),O==1&&g.translate(-M,-M)}function zs(t){let n=!0;return H.forEach((r,f)=>{if(!r.show)return;
let c=T[r.scale];if(c.min==null){r._show&&(n=!1,r._show=!1,al(!1));return}else r._show||(n=!1,r._show=!0,al(!1));let p=r.side,S=p%2,{min:_,max:v}=c,[x,M]=Cs(f,_,
v,S==0?K:E);if(M==0)return;let A=c.distr==2,Y=r._splits=r.splits(l,f,_,v,x,M,A),ie=c.distr==2?Y.map(V=>pt[V]):Y,le=c.distr==2?pt[Y[1]]-pt[Y[0]]:x,Z=r._values=r.
values(l,r.filter(l,ie,f,M,le),f,M,le);r._rotate=p==2?r.rotate(l,Z,f,M):0;let W=r._size;r._size=ut(r.size(l,Z,f,t)),W!=null&&r._size!=W&&(n=!1)}),n}function Vs(t){
let n=!0;return yi.forEach((r,f)=>{let c=r(l,f,Bt,t);c!=Ct[f]&&(n=!1),Ct[f]=c}),n}function Rs(){for(let t=0;t<H.length;t++){let n=H[t];if(!n.show||!n._show)continue;
let r=n.side,f=r%2,c,p,S=n.stroke(l,t),_=r==0||r==3?-1:1,[v,x]=n._found;if(n.label!=null){let Ie=n.labelGap*_,Qe=Ee((n._lpos+Ie)*oe);Ti(n.labelFont[0],S,"center",
r==2?"top":qi),g.save(),f==1?(c=p=0,g.translate(Qe,Ee(nt+at/2)),g.rotate((r==3?-on:on)/2)):(c=Ee($e+Ke/2),p=Qe);let qt=Ho(n.label)?n.label(l,t,v,x):n.label;g.fillText(
qt,c,p),g.restore()}if(x==0)continue;let M=T[n.scale],A=f==0?Ke:at,Y=f==0?$e:nt,ie=n._splits,le=M.distr==2?ie.map(Ie=>pt[Ie]):ie,Z=M.distr==2?pt[ie[1]]-pt[ie[0]]:
v,W=n.ticks,V=n.border,de=W.show?W.size:0,ve=Ee(de*oe),Ve=Ee((n.alignTo==2?n._size-de-n.gap:n.gap)*oe),ue=n._rotate*-on/180,ke=N(n._pos*oe),Je=(ve+Ve)*_,Ge=ke+Je;
p=f==0?Ge:0,c=f==1?Ge:0;let st=n.font[0],ht=n.align==1?yl:n.align==2?Wn:ue>0?yl:ue<0?Wn:f==0?"center":r==3?Wn:yl,Tt=ue||f==1?"middle":r==2?"top":qi;Ti(st,S,ht,Tt);
let Ze=n.font[1]*n.lineGap,rt=ie.map(Ie=>N(h(Ie,M,A,Y))),mt=n._values;for(let Ie=0;Ie<mt.length;Ie++){let Qe=mt[Ie];if(Qe!=null){f==0?c=rt[Ie]:p=rt[Ie],Qe=""+Qe;
let qt=Qe.indexOf(`
`)==-1?[Qe]:Qe.split(/\n/gm);for(let Ye=0;Ye<qt.length;Ye++){let Ki=qt[Ye];ue?(g.save(),g.translate(c,p+Ye*Ze),g.rotate(ue),g.fillText(Ki,0,0),g.restore()):g.fillText(
Ki,c,p+Ye*Ze)}}}W.show&&Dn(rt,W.filter(l,le,t,x,Z),f,r,ke,ve,ae(W.width*oe,3),W.stroke(l,t),W.dash,W.cap);let bt=n.grid;bt.show&&Dn(rt,bt.filter(l,le,t,x,Z),f,f==
0?2:1,f==0?nt:$e,f==0?at:Ke,ae(bt.width*oe,3),bt.stroke(l,t),bt.dash,bt.cap),V.show&&Dn([ke],[1],f==0?1:0,f==0?1:2,f==1?nt:$e,f==1?at:Ke,ae(V.width*oe,3),V.stroke(
l,t),V.dash,V.cap)}ze("drawAxes")}function al(t){k.forEach((n,r)=>{r>0&&(n._paths=null,t&&(s==1?(n.min=null,n.max=null):n.facets.forEach(f=>{f.min=null,f.max=null})))})}
let Ql=!1,Pn=!1,zl=[];function Fs(){Pn=!1;for(let t=0;t<zl.length;t++)ze(...zl[t]);zl.length=0}function pl(){Ql||(Rr(Ai),Ql=!0)}function Os(t,n=!1){Ql=!0,Pn=n,t(
l),Ai(),n&&zl.length>0&&queueMicrotask(Fs)}l.batch=Os;function Ai(){if(wn&&(As(),wn=!1),ol&&(vs(),ol=!1),Kl){if(ge(L,yl,pe),ge(L,"top",Me),ge(L,Nl,K),ge(L,Wl,E),
ge(P,yl,pe),ge(P,"top",Me),ge(P,Nl,K),ge(P,Wl,E),ge(w,Nl,Et),ge(w,Wl,Wt),y.width=Ee(Et*oe),y.height=Ee(Wt*oe),H.forEach(({_el:t,_show:n,_size:r,_pos:f,side:c})=>{
if(t!=null)if(n){let p=c===3||c===0?r:0,S=c%2==1;ge(t,S?"left":"top",f-p),ge(t,S?"width":"height",r),ge(t,S?"top":"left",S?Me:pe),ge(t,S?"height":"width",S?E:K),
$n(t,Zt)}else Xe(t,Zt)}),$l=cl=yn=kn=Tn=bn=xn=Mn=vn=null,je=1,Fl(!0),pe!=il||Me!=Gt||K!=_t||E!=It){al(!1);let t=K/_t,n=E/It;if(Ne&&!Yt&&z.left>=0){z.left*=t,z.top*=
n,hl&&xt(hl,Ee(z.left),0,K,E),ml&&xt(ml,0,Ee(z.top),K,E);for(let r=0;r<ot.length;r++){let f=ot[r];f!=null&&(fl[r]*=t,ul[r]*=n,xt(f,ut(fl[r]),ut(ul[r]),K,E))}}if(me.
show&&!jl&&me.left>=0&&me.width>0){me.left*=t,me.width*=t,me.top*=n,me.height*=n;for(let r in Fn)ge(wl,r,me[r])}il=pe,Gt=Me,_t=K,It=E}ze("setSize"),Kl=!1}Et>0&&
Wt>0&&(g.clearRect(0,0,y.width,y.height),ze("drawClear"),B.forEach(t=>t()),ze("draw")),me.show&&jl&&(Xl(me),jl=!1),Ne&&Yt&&(jt(null,!0,!1),Yt=!1),J.show&&J.live&&
it&&(Vn(),it=!1),m||(m=!0,l.status=1,ze("ready")),Cl=!1,Ql=!1}l.redraw=(t,n)=>{ol=n||!1,t!==!1?Vt(D,b.min,b.max):pl()};function Ln(t,n){let r=T[t];if(r.from==null){
if(Fe==0){let f=r.range(l,n.min,n.max,t);n.min=f[0],n.max=f[1]}if(n.min>n.max){let f=n.min;n.min=n.max,n.max=f}if(Fe>1&&n.min!=null&&n.max!=null&&n.max-n.min<1e-16)
return;t==D&&r.distr==2&&Fe>0&&(n.min=gt(n.min,i[0]),n.max=gt(n.max,i[0]),n.min==n.max&&n.max++),F[t]=n,wn=!0,pl()}}l.setScale=Ln;let Cn,zn,hl,ml,Di,Pi,dl,gl,Li,
Ci,he,_e,zt=!1,Oe=z.drag,Le=Oe.x,Ce=Oe.y;Ne&&(z.x&&(Cn=ft(or,P)),z.y&&(zn=ft(sr,P)),b.ori==0?(hl=Cn,ml=zn):(hl=zn,ml=Cn),he=z.left,_e=z.top);let me=l.select=be(
{show:!0,over:!0,left:0,width:0,top:0,height:0},e.select),wl=me.show?ft(ir,me.over?P:L):null;function Xl(t,n){if(me.show){for(let r in t)me[r]=t[r],r in Fn&&ge(
wl,r,t[r]);n!==!1&&ze("setSelect")}}l.setSelect=Xl;function Hs(t){if(k[t].show)xe&&$n(ye[t],Zt);else if(xe&&Xe(ye[t],Zt),Ne){let r=rl?ot[0]:ot[t];r!=null&&xt(r,
-10,-10,K,E)}}function Vt(t,n,r){Ln(t,{min:n,max:r})}function vt(t,n,r,f){n.focus!=null&&Ys(t),n.show!=null&&k.forEach((c,p)=>{p>0&&(t==p||t==null)&&(c.show=n.show,
Hs(p),s==2?(Vt(c.facets[0].scale,null,null),Vt(c.facets[1].scale,null,null)):Vt(c.scale,null,null),pl())}),r!==!1&&ze("setSeries",t,n),f&&Ol("setSeries",l,t,n)}
l.setSeries=vt;function Ns(t,n){be(q[t],n)}function Ws(t,n){t.fill=X(t.fill||null),t.dir=ne(t.dir,-1),n=n??q.length,q.splice(n,0,t)}function Gs(t){t==null?q.length=
0:q.splice(t,1)}l.addBand=Ws,l.setBand=Ns,l.delBand=Gs;function Is(t,n){k[t].alpha=n,Ne&&ot[t]!=null&&(ot[t].style.opacity=n),xe&&ye[t]&&(ye[t].style.opacity=n)}
let At,Rt,Kt,Sl={focus:!0};function Ys(t){if(t!=Kt){let n=t==null,r=yt.alpha!=1;k.forEach((f,c)=>{if(s==1||c>0){let p=n||c==0||c==t;f._focus=n?null:p,r&&Is(c,p?
1:yt.alpha)}}),Kt=t,r&&pl()}}xe&&sl&&We(Qi,se,t=>{z._lock||(Ut(t),Kt!=null&&vt(null,Sl,!0,Te.setSeries))});function kt(t,n,r){let f=T[n];r&&(t=t/oe-(f.ori==1?Me:
pe));let c=K;f.ori==1&&(c=E,t=c-t),f.dir==-1&&(t=c-t);let p=f._min,S=f._max,_=t/c,v=p+(S-p)*_,x=f.distr;return x==3?Tl(10,v):x==4?Tr(v,f.asinh):x==100?f.bwd(v):
v}function Us(t,n){let r=kt(t,D,n);return gt(r,i[0],De,Pe)}l.valToIdx=t=>gt(t,i[0]),l.posToIdx=Us,l.posToVal=kt,l.valToPos=(t,n,r)=>T[n].ori==0?a(t,T[n],r?Ke:K,
r?$e:0):u(t,T[n],r?at:E,r?nt:0),l.setCursor=(t,n,r)=>{he=t.left,_e=t.top,jt(null,n,r)};function zi(t,n){ge(wl,yl,me.left=t),ge(wl,Nl,me.width=n)}function Vi(t,n){
ge(wl,"top",me.top=t),ge(wl,Wl,me.height=n)}let Vl=b.ori==0?zi:Vi,Rl=b.ori==1?zi:Vi;function Bs(){if(xe&&J.live)for(let t=s==2?1:0;t<k.length;t++){if(t==0&&lt)continue;
let n=J.values[t],r=0;for(let f in n)St[t][r++].firstChild.nodeValue=n[f]}}function Vn(t,n){if(t!=null&&(t.idxs?t.idxs.forEach((r,f)=>{fe[f]=r}):Er(t.idx)||fe.fill(
t.idx),J.idx=fe[0]),xe&&J.live){for(let r=0;r<k.length;r++)(r>0||s==1&&!lt)&&Ks(r,fe[r]);Bs()}it=!1,n!==!1&&ze("setLegend")}l.setLegend=Vn;function Ks(t,n){let r=k[t],
f=t==0&&j==2?pt:i[t],c;lt?c=r.values(l,t,n)??Lt:(c=r.value(l,n==null?null:f[n],t,n),c=c==null?Lt:{_:c}),J.values[t]=c}function jt(t,n,r){Li=he,Ci=_e,[he,_e]=z.move(
l,he,_e),z.left=he,z.top=_e,Ne&&(hl&&xt(hl,Ee(he),0,K,E),ml&&xt(ml,0,Ee(_e),K,E));let f,c=De>Pe;At=ce,Rt=null;let p=b.ori==0?K:E,S=b.ori==1?K:E;if(he<0||Fe==0||
c){f=z.idx=null;for(let _=0;_<k.length;_++){let v=ot[_];v!=null&&xt(v,-10,-10,K,E)}sl&&vt(null,Sl,!0,t==null&&Te.setSeries),J.live&&(fe.fill(f),it=!0)}else{let _,
v,x;s==1&&(_=b.ori==0?he:_e,v=kt(_,D),f=z.idx=gt(v,i[0],De,Pe),x=C(i[0][f],b,p,0));let M=-10,A=-10,Y=0,ie=0,le=!0,Z="",W="";for(let V=s==2?1:0;V<k.length;V++){let de=k[V],
ve=fe[V],Ve=ve==null?null:s==1?i[V][ve]:i[V][1][ve],ue=z.dataIdx(l,V,f,v),ke=ue==null?null:s==1?i[V][ue]:i[V][1][ue];if(it=it||ke!=Ve||ue!=ve,fe[V]=ue,V>0&&de.show){
let Je=ue==null?-10:ue==f?x:C(s==1?i[0][ue]:i[V][0][ue],b,p,0),Ge=ke==null?-10:I(ke,s==1?T[de.scale]:T[de.facets[1].scale],S,0);if(sl&&ke!=null){let st=b.ori==1?
he:_e,ht=Ae(yt.dist(l,V,ue,Ge,st));if(ht<At){let Tt=yt.bias;if(Tt!=0){let Ze=kt(st,de.scale),rt=ke>=0?1:-1,mt=Ze>=0?1:-1;mt==rt&&(mt==1?Tt==1?ke>=Ze:ke<=Ze:Tt==
1?ke<=Ze:ke>=Ze)&&(At=ht,Rt=V)}else At=ht,Rt=V}}if(it||rl){let st,ht;b.ori==0?(st=Je,ht=Ge):(st=Ge,ht=Je);let Tt,Ze,rt,mt,bt,Ie,Qe=!0,qt=He.bbox;if(qt!=null){Qe=
!1;let Ye=qt(l,V);rt=Ye.left,mt=Ye.top,Tt=Ye.width,Ze=Ye.height}else rt=st,mt=ht,Tt=Ze=He.size(l,V);if(Ie=He.fill(l,V),bt=He.stroke(l,V),rl)V==Rt&&At<=yt.prox&&
(M=rt,A=mt,Y=Tt,ie=Ze,le=Qe,Z=Ie,W=bt);else{let Ye=ot[V];Ye!=null&&(fl[V]=rt,ul[V]=mt,oo(Ye,Tt,Ze,Qe),no(Ye,Ie,bt),xt(Ye,ut(rt),ut(mt),K,E))}}}}if(rl){let V=yt.
prox,de=Kt==null?At<=V:At>V||Rt!=Kt;if(it||de){let ve=ot[0];ve!=null&&(fl[0]=M,ul[0]=A,oo(ve,Y,ie,le),no(ve,Z,W),xt(ve,ut(M),ut(A),K,E))}}}if(me.show&&zt)if(t!=
null){let[_,v]=Te.scales,[x,M]=Te.match,[A,Y]=t.cursor.sync.scales,ie=t.cursor.drag;if(Le=ie._x,Ce=ie._y,Le||Ce){let{left:le,top:Z,width:W,height:V}=t.select,de=t.
scales[A].ori,ve=t.posToVal,Ve,ue,ke,Je,Ge,st=_!=null&&x(_,A),ht=v!=null&&M(v,Y);st&&Le?(de==0?(Ve=le,ue=W):(Ve=Z,ue=V),ke=T[_],Je=C(ve(Ve,A),ke,p,0),Ge=C(ve(Ve+
ue,A),ke,p,0),Vl(wt(Je,Ge),Ae(Ge-Je))):Vl(0,p),ht&&Ce?(de==1?(Ve=le,ue=W):(Ve=Z,ue=V),ke=T[v],Je=I(ve(Ve,Y),ke,S,0),Ge=I(ve(Ve+ue,Y),ke,S,0),Rl(wt(Je,Ge),Ae(Ge-
Je))):Rl(0,S)}else On()}else{let _=Ae(Li-Di),v=Ae(Ci-Pi);if(b.ori==1){let Y=_;_=v,v=Y}Le=Oe.x&&_>=Oe.dist,Ce=Oe.y&&v>=Oe.dist;let x=Oe.uni;x!=null?Le&&Ce&&(Le=_>=
x,Ce=v>=x,!Le&&!Ce&&(v>_?Ce=!0:Le=!0)):Oe.x&&Oe.y&&(Le||Ce)&&(Le=Ce=!0);let M,A;Le&&(b.ori==0?(M=dl,A=he):(M=gl,A=_e),Vl(wt(M,A),Ae(A-M)),Ce||Rl(0,S)),Ce&&(b.ori==
1?(M=dl,A=he):(M=gl,A=_e),Rl(wt(M,A),Ae(A-M)),Le||Vl(0,p)),!Le&&!Ce&&(Vl(0,0),Rl(0,0))}if(Oe._x=Le,Oe._y=Ce,t==null){if(r){if(Bi!=null){let[_,v]=Te.scales;Te.values[0]=
_!=null?kt(b.ori==0?he:_e,_):null,Te.values[1]=v!=null?kt(b.ori==1?he:_e,v):null}Ol(Gn,l,he,_e,K,E,f)}if(sl){let _=r&&Te.setSeries,v=yt.prox;Kt==null?At<=v&&vt(
Rt,Sl,!0,_):At>v?vt(null,Sl,!0,_):Rt!=Kt&&vt(Rt,Sl,!0,_)}}it&&(J.idx=f,Vn()),n!==!1&&ze("setCursor")}let Ft=null;Object.defineProperty(l,"rect",{get(){return Ft==
null&&Fl(!1),Ft}});function Fl(t=!1){t?Ft=null:(Ft=P.getBoundingClientRect(),ze("syncRect",Ft))}function Ri(t,n,r,f,c,p,S){z._lock||zt&&t!=null&&t.movementX==0&&
t.movementY==0||(Rn(t,n,r,f,c,p,S,!1,t!=null),t!=null?jt(null,!0,!0):jt(n,!0,!1))}function Rn(t,n,r,f,c,p,S,_,v){if(Ft==null&&Fl(!1),Ut(t),t!=null)r=t.clientX-Ft.
left,f=t.clientY-Ft.top;else{if(r<0||f<0){he=-10,_e=-10;return}let[x,M]=Te.scales,A=n.cursor.sync,[Y,ie]=A.values,[le,Z]=A.scales,[W,V]=Te.match,de=n.axes[0].side%
2==1,ve=b.ori==0?K:E,Ve=b.ori==1?K:E,ue=de?p:c,ke=de?c:p,Je=de?f:r,Ge=de?r:f;if(le!=null?r=W(x,le)?h(Y,T[x],ve,0):-10:r=ve*(Je/ue),Z!=null?f=V(M,Z)?h(ie,T[M],Ve,
0):-10:f=Ve*(Ge/ke),b.ori==1){let st=r;r=f,f=st}}v&&(n==null||n.cursor.event.type==Gn)&&((r<=1||r>=K-1)&&(r=$t(r,K)),(f<=1||f>=E-1)&&(f=$t(f,E))),_?(Di=r,Pi=f,[
dl,gl]=z.move(l,r,f)):(he=r,_e=f)}let Fn={width:0,height:0,left:0,top:0};function On(){Xl(Fn,!1)}let Fi,Oi,Hi,Ni;function Wi(t,n,r,f,c,p,S){zt=!0,Le=Ce=Oe._x=Oe.
_y=!1,Rn(t,n,r,f,c,p,S,!0,!1),t!=null&&(We(In,jn,Gi,!1),Ol(Ji,l,dl,gl,K,E,null));let{left:_,top:v,width:x,height:M}=me;Fi=_,Oi=v,Hi=x,Ni=M}function Gi(t,n,r,f,c,p,S){
zt=Oe._x=Oe._y=!1,Rn(t,n,r,f,c,p,S,!1,!0);let{left:_,top:v,width:x,height:M}=me,A=x>0||M>0,Y=Fi!=_||Oi!=v||Hi!=x||Ni!=M;if(A&&Y&&Xl(me),Oe.setScale&&A&&Y){let ie=_,
le=x,Z=v,W=M;if(b.ori==1&&(ie=v,le=M,Z=_,W=x),Le&&Vt(D,kt(ie,D),kt(ie+le,D)),Ce)for(let V in T){let de=T[V];V!=D&&de.from==null&&de.min!=ce&&Vt(V,kt(Z+W,V),kt(Z,
V))}On()}else z.lock&&(z._lock=!z._lock,jt(n,!0,t!=null));t!=null&&(nl(In,jn),Ol(In,l,he,_e,K,E,null))}function js(t,n,r,f,c,p,S){if(z._lock)return;Ut(t);let _=zt;
if(zt){let v=!0,x=!0,M=10,A,Y;b.ori==0?(A=Le,Y=Ce):(A=Ce,Y=Le),A&&Y&&(v=he<=M||he>=K-M,x=_e<=M||_e>=E-M),A&&v&&(he=he<dl?0:K),Y&&x&&(_e=_e<gl?0:E),jt(null,!0,!0),
zt=!1}he=-10,_e=-10,fe.fill(null),jt(null,!0,!0),_&&(zt=_)}function Ii(t,n,r,f,c,p,S){z._lock||(Ut(t),_n(),On(),t!=null&&Ol(Xi,l,he,_e,K,E,null))}function Yi(){
H.forEach(Uf),Sn(l.width,l.height,!0)}Qt(sn,kl,Yi);let _l={};_l.mousedown=Wi,_l.mousemove=Ri,_l.mouseup=Gi,_l.dblclick=Ii,_l.setSeries=(t,n,r,f)=>{let c=Te.match[2];
r=c(l,n,r),r!=-1&&vt(r,f,!0,!1)},Ne&&(We(Ji,P,Wi),We(Gn,P,Ri),We(Zi,P,t=>{Ut(t),Fl(!1)}),We(Qi,P,js),We(Xi,P,Ii),ti.add(l),l.syncRect=Fl);let en=l.hooks=e.hooks||
{};function ze(t,n,r){Pn?zl.push([t,n,r]):t in en&&en[t].forEach(f=>{f.call(null,l,n,r)})}(e.plugins||[]).forEach(t=>{for(let n in t.hooks)en[n]=(en[n]||[]).concat(
t.hooks[n])});let Ui=(t,n,r)=>r,Te=be({key:null,setSeries:!1,filters:{pub:co,sub:co},scales:[D,k[1]?k[1].scale:null],match:[ao,ao,Ui],values:[null,null]},z.sync);
Te.match.length==2&&Te.match.push(Ui),z.sync=Te;let Bi=Te.key,Hn=fs(Bi);function Ol(t,n,r,f,c,p,S){Te.filters.pub(t,n,r,f,c,p,S)&&Hn.pub(t,n,r,f,c,p,S)}Hn.sub(l);
function qs(t,n,r,f,c,p,S){Te.filters.sub(t,n,r,f,c,p,S)&&_l[t](null,n,r,f,c,p,S)}l.pub=qs;function $s(){Hn.unsub(l),ti.delete(l),Nt.clear(),Jn(sn,kl,Yi),d.remove(),
se?.remove(),ze("destroy")}l.destroy=$s;function Nn(){ze("init",e,i),vi(i||e.data,!1),F[D]?Ln(D,F[D]):_n(),jl=me.show&&(me.width>0||me.height>0),Yt=it=!0,Sn(e.width,
e.height)}return k.forEach(_i),H.forEach(Es),o?o instanceof HTMLElement?(o.appendChild(d),Nn()):o(l,Nn):Nn(),l}Re.assign=be;Re.fmtNum=fi;Re.rangeNum=rn;Re.rangeLog=
cn;Re.rangeAsinh=si;Re.orient=el;Re.pxRatio=oe;Re.join=Vr;Re.fmtDate=ci,Re.tzDate=Br;Re.sync=fs;{Re.addGap=Af,Re.clipGaps=hn;let e=Re.paths={points:ms};e.linear=
gs,e.stepped=Lf,e.bars=Cf,e.spline=Vf}var Bf=32,Kf=new Intl.NumberFormat("en-US",{notation:"compact",maximumSignificantDigits:6}).format,jf=e=>new Date(e*1e3).toISOString().replace("T"," ").replace(
/(\.000)?Z$/,"");function Jf(e,i,o){let l=g=>()=>getComputedStyle(e).getPropertyValue(g),s=()=>({width:e.clientWidth,height:e.clientHeight-Bf}),a={stroke:l("--r\
ule"),width:1},u={stroke:l("--ink-2"),grid:a,ticks:a},h={...s(),tzDate:g=>Re.tzDate(new Date(g*1e3),"Etc/UTC"),axes:[u,{...u,size:72,values:(g,w)=>w.map(Kf)}],series:[
{label:"UTC",value:(g,w)=>w===null?"\u2013":jf(w)},{label:i,stroke:l("--blue"),width:1.5,value:(g,w)=>w??"\u2013"}],legend:{markers:{show:!1}}},m=new Re(h,o,e),
d=new ResizeObserver(()=>m.setSize(s()));d.observe(e);let y=new MutationObserver(()=>m.redraw());return y.observe(document.documentElement,{attributeFilter:["da\
ta-theme"]}),()=>{d.disconnect(),y.disconnect(),m.destroy()}}export{Jf as mountPlot};
