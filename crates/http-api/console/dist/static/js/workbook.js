var S=Uint8Array,F=Uint16Array,vr=Int32Array,cr=new S([0,0,0,0,0,0,0,0,1,1,1,1,2,2,2,2,3,3,3,3,4,4,4,4,5,5,5,5,0,0,0,0]),pr=new S([0,0,0,0,1,1,2,2,3,3,4,4,5,5,6,
6,7,7,8,8,9,9,10,10,11,11,12,12,13,13,0,0]),zr=new S([16,17,18,0,8,7,9,6,10,5,11,4,12,3,13,2,14,1,15]),Cr=function(t,r){for(var n=new F(31),e=0;e<31;++e)n[e]=r+=
1<<t[e-1];for(var a=new vr(n[30]),e=1;e<30;++e)for(var i=n[e];i<n[e+1];++i)a[i]=i-n[e]<<5|e;return{b:n,r:a}},Ur=Cr(cr,2),jr=Ur.b,fr=Ur.r;jr[28]=258,fr[258]=28;var Ir=Cr(
pr,0),et=Ir.b,Ar=Ir.r,hr=new F(32768);for(p=0;p<32768;++p)N=(p&43690)>>1|(p&21845)<<1,N=(N&52428)>>2|(N&13107)<<2,N=(N&61680)>>4|(N&3855)<<4,hr[p]=((N&65280)>>8|
(N&255)<<8)>>1;var N,p,_=(function(t,r,n){for(var e=t.length,a=0,i=new F(r);a<e;++a)t[a]&&++i[t[a]-1];var s=new F(r);for(a=1;a<r;++a)s[a]=s[a-1]+i[a-1]<<1;var h;
if(n){h=new F(1<<r);var v=15-r;for(a=0;a<e;++a)if(t[a])for(var f=a<<4|t[a],o=r-t[a],l=s[t[a]-1]++<<o,g=l|(1<<o)-1;l<=g;++l)h[hr[l]>>v]=f}else for(h=new F(e),a=0;a<
e;++a)t[a]&&(h[a]=hr[s[t[a]-1]++]>>15-t[a]);return h}),W=new S(288);for(p=0;p<144;++p)W[p]=8;var p;for(p=144;p<256;++p)W[p]=9;var p;for(p=256;p<280;++p)W[p]=7;var p;
for(p=280;p<288;++p)W[p]=8;var p,rr=new S(32);for(p=0;p<32;++p)rr[p]=5;var p,Rr=_(W,9,0);var Lr=_(rr,5,0);var Fr=function(t){return(t+7)/8|0},Br=function(t,r,n){return(r==null||r<0)&&(r=0),(n==null||n>t.length)&&(n=t.length),new S(t.subarray(r,n))};var Hr=["unexpected EOF","invalid block type","invalid length/literal","invalid distance","stream finished","no stream handler",,"no callback","invalid UTF-8 da\
ta","invalid extra field","date not in range 1980-2099","filename too long","stream finishing","invalid zip data","comment too long"],J=function(t,r,n){var e=new Error(
r||Hr[t]);if(e.code=t,Error.captureStackTrace&&Error.captureStackTrace(e,J),!n)throw e;return e};var j=function(t,r,n){n<<=r&7;var e=r/8|0;t[e]|=n,t[e+1]|=n>>8},Q=function(t,r,n){n<<=r&7;var e=r/8|0;t[e]|=n,t[e+1]|=n>>8,t[e+2]|=n>>16},sr=function(t,r){for(var n=[],
e=0;e<t.length;++e)t[e]&&n.push({s:e,f:t[e]});var a=n.length,i=n.slice();if(a<=1){var s=a&&n[0].s,h=new S(s+1);return h[s]=1,{t:h,l:1}}n.sort(function(B,x){return B.
f-x.f}),n.push({s:-1,f:25001});var v=n[0],f=n[1],o=0,l=1,g=2;for(n[0]={s:-1,f:v.f+f.f,l:v,r:f};l!=a-1;)v=n[n[o].f<n[g].f?o++:g++],f=n[o!=l&&n[o].f<n[g].f?o++:g++],
n[l++]={s:-1,f:v.f+f.f,l:v,r:f};for(var D=i[0].s,e=1;e<a;++e)i[e].s>D&&(D=i[e].s);var y=new F(D+1),m=lr(n[l-1],y,0);if(m>r){var e=0,w=0,C=m-r,U=1<<C;for(i.sort(
function(x,c){return y[c.s]-y[x.s]||x.f-c.f});e<a;++e){var Z=i[e].s;if(y[Z]>r)w+=U-(1<<m-y[Z]),y[Z]=r;else break}for(w>>=C;w>0;){var E=i[e].s;y[E]<r?w-=1<<r-y[E]++-
1:++e}for(;e>=0&&w;--e){var A=i[e].s;y[A]==r&&(--y[A],++w)}m=r}return{t:new S(y),l:m}},lr=function(t,r,n){return t.s==-1?Math.max(lr(t.l,r,n+1),lr(t.r,r,n+1)):r[t.
s]=n},Mr=function(t){for(var r=t.length;r&&!t[--r];);for(var n=new F(++r),e=0,a=t[0],i=1,s=function(v){n[e++]=v},h=1;h<=r;++h)if(t[h]==a&&h!=r)++i;else{if(!a&&i>
2){for(;i>138;i-=138)s(32754);i>2&&(s(i>10?i-11<<5|28690:i-3<<5|12305),i=0)}else if(i>3){for(s(a),--i;i>6;i-=6)s(8304);i>2&&(s(i-3<<5|8208),i=0)}for(;i--;)s(a);
i=1,a=t[h]}return{c:n.subarray(0,e),n:r}},b=function(t,r){for(var n=0,e=0;e<r.length;++e)n+=t[e]*r[e];return n},Er=function(t,r,n){var e=n.length,a=Fr(r+2);t[a]=
e,t[a+1]=e>>8,t[a+2]=t[a]^255,t[a+3]=t[a+1]^255;for(var i=0;i<e;++i)t[a+i+4]=n[i];return(a+4+e)*8},Sr=function(t,r,n,e,a,i,s,h,v,f,o){j(r,o++,n),++a[256];for(var l=sr(
a,15),g=l.t,D=l.l,y=sr(i,15),m=y.t,w=y.l,C=Mr(g),U=C.c,Z=C.n,E=Mr(m),A=E.c,B=E.n,x=new F(19),c=0;c<U.length;++c)++x[U[c]&31];for(var c=0;c<A.length;++c)++x[A[c]&
31];for(var H=sr(x,7),u=H.t,d=H.l,I=19;I>4&&!u[zr[I-1]];--I);var Y=f+5<<3,O=b(a,W)+b(i,rr)+s,$=b(a,g)+b(i,m)+s+14+3*I+b(x,u)+2*x[16]+3*x[17]+7*x[18];if(v>=0&&Y<=
O&&Y<=$)return Er(r,o,t.subarray(v,v+f));var G,M,k,R;if(j(r,o,1+($<O)),o+=2,$<O){G=_(g,D,0),M=g,k=_(m,w,0),R=m;var er=_(u,d,0);j(r,o,Z-257),j(r,o+5,B-1),j(r,o+10,
I-4),o+=14;for(var c=0;c<I;++c)j(r,o+3*c,u[zr[c]]);o+=3*I;for(var P=[U,A],K=0;K<2;++K)for(var V=P[K],c=0;c<V.length;++c){var q=V[c]&31;j(r,o,er[q]),o+=u[q],q>15&&
(j(r,o,V[c]>>5&127),o+=V[c]>>12)}}else G=Rr,M=W,k=Lr,R=rr;for(var c=0;c<h;++c){var T=e[c];if(T>255){var q=T>>18&31;Q(r,o,G[q+257]),o+=M[q+257],q>7&&(j(r,o,T>>23&
31),o+=cr[q]);var X=T&31;Q(r,o,k[X]),o+=R[X],X>3&&(Q(r,o,T>>5&8191),o+=pr[X])}else Q(r,o,G[T]),o+=M[T]}return Q(r,o,G[256]),o+M[256]},Wr=new vr([65540,131080,131088,
131104,262176,1048704,1048832,2114560,2117632]),Yr=new S(0),Vr=function(t,r,n,e,a,i){var s=i.z==null?t.length:i.z,h=new S(e+s+5*(1+Math.ceil(s/7e3))+a),v=h.subarray(
e,h.length-a),f=i.l,o=(i.r||0)&7,l=i.w||0;if(r){o&&(v[0]=i.r>>3);for(var g=Wr[r-1],D=g>>13,y=g&8191,m=(1<<n)-1,w=i.p||new F(32768),C=i.h||new F(m+1),U=Math.ceil(
n/3),Z=2*U,E=function(or){return(t[or]^t[or+1]<<U^t[or+2]<<Z)&m},A=new vr(25e3),B=new F(288),x=new F(32),c=0,H=0,u=i.i||0,d=0,I=l;u+2<s;++u){var Y=E(u),O=u&32767,
$=C[Y];if(w[O]=$,C[Y]=O,l<=u){var G=s-u;if((c>7e3||d>24576)&&(G>423||!f)){o=Sr(t,v,0,A,B,x,H,d,I,u-I,o),d=c=H=0,I=u;for(var M=0;M<286;++M)B[M]=0;for(var M=0;M<30;++M)
x[M]=0}var k=2,R=0,er=y,P=O-$&32767;if(G>2&&Y==E(u-P))for(var K=Math.min(D,G)-1,V=Math.min(32767,u),q=Math.min(258,G);P<=V&&--er&&O!=$;){if(t[u+k]==t[u+k-P]){for(var T=0;T<
q&&t[u+T]==t[u+T-P];++T);if(T>k){if(k=T,R=P,T>K)break;for(var X=Math.min(P,T-2),yr=0,M=0;M<X;++M){var ir=u-P+M&32767,dr=w[ir],mr=ir-dr&32767;mr>yr&&(yr=mr,$=ir)}}}
O=$,$=w[O],P+=O-$&32767}if(R){A[d++]=268435456|fr[k]<<18|Ar[R];var wr=fr[k]&31,xr=Ar[R]&31;H+=cr[wr]+pr[xr],++B[257+wr],++x[xr],l=u+k,++c}else A[d++]=t[u],++B[t[u]]}}
for(u=Math.max(u,l);u<s;++u)A[d++]=t[u],++B[t[u]];o=Sr(t,v,f,A,B,x,H,d,I,u-I,o),f||(i.r=o&7|v[o/8|0]<<3,o-=7,i.h=C,i.p=w,i.i=u)}else{for(var Nr=Math.max(s,l+f),
u=l;u<Nr;u+=65535){var ar=u+65535;ar>=s&&(v[o/8|0]=f,ar=s),o=Er(v,o+1,t.subarray(u,ar))}i.i=s}return Br(h,0,e+Fr(o)+a)},Xr=(function(){for(var t=new Int32Array(
256),r=0;r<256;++r){for(var n=r,e=9;--e;)n=(n&1&&-306674912)^n>>>1;t[r]=n}return t})(),Jr=function(){var t=-1;return{p:function(r){for(var n=t,e=0;e<r.length;++e)
n=Xr[n&255^r[e]]^n>>>8;t=n},d:function(){return~t}}};var Kr=function(t,r,n,e,a){if(!a&&(a={l:1},r.dictionary)){var i=r.dictionary.subarray(-32768),s=new S(i.length+t.length);s.set(i),s.set(t,i.length),t=s,a.w=i.length}
return Vr(t,r.level==null?6:r.level,r.mem==null?a.l?Math.ceil(Math.max(8,Math.min(13,Math.log(t.length)))*1.5):20:12+r.mem,n,e,a)},gr=function(t,r){var n={};for(var e in t)
n[e]=t[e];for(var e in r)n[e]=r[e];return n};var z=function(t,r,n){for(;n;++r)t[r]=n,n>>>=8},L=function(t,r,n){for(;n;++r)n-=t[r]=n%256,n/=256};function Qr(t,r){return Kr(t,r||{},0,0)}var Or=function(t,r,n,e){for(var a in t){var i=t[a],s=r+a,h=e;Array.isArray(i)&&(h=gr(e,i[1]),i=i[0]),ArrayBuffer.isView(i)?n[s]=[i,h]:(n[s+="/"]=[new S(0),h],Or(
i,s,n,e))}},Tr=typeof TextEncoder<"u"&&new TextEncoder,br=typeof TextDecoder<"u"&&new TextDecoder,_r=0;try{br.decode(Yr,{stream:!0}),_r=1}catch{}function tr(t,r){if(r){for(var n=new S(t.length),e=0;e<t.length;++e)n[e]=t.charCodeAt(e);return n}if(Tr)return Tr.encode(t);for(var a=t.length,i=new S(t.length+
(t.length>>1)),s=0,h=function(o){i[s++]=o},e=0;e<a;++e){if(s+5>i.length){var v=new S(s+8+(a-e<<1));v.set(i),i=v}var f=t.charCodeAt(e);f<128||r?h(f):f<2048?(h(192|
f>>6),h(128|f&63)):f>55295&&f<57344?(f=65536+((f&1023)<<10)|t.charCodeAt(++e)&1023,h(240|f>>18),h(128|f>>12&63),h(128|f>>6&63),h(128|f&63)):(h(224|f>>12),h(128|
f>>6&63),h(128|f&63))}return Br(i,0,s)}var $r=function(t){var r=0;if(t)for(var n in t){var e=t[n].length;r+=e+4}return r>65535&&J(9),r},ur=function(t,r,n){return Math.max(t,r,n)>4294967295?n<0?20:28:
0},Dr=function(t,r,n,e,a,i,s,h){var v=e.length,f=h&&h.length,o=n.extra,l=n.size;o&&o[1]&&J(9),z(t,r,s>=0?33639248:67324752),r+=4,s>=0&&(t[r++]=20,t[r++]=n.os),t[r]=
20,r+=2,t[r++]=n.flag<<1|(i<0&&8),t[r++]=a&&8,t[r++]=n.compression,t[r++]=n.compression>>8;var g=new Date(n.mtime==null?Date.now():n.mtime),D=g.getFullYear()-1980;
if((D<0||D>119)&&J(10),z(t,r,D<<25|g.getMonth()+1<<21|g.getDate()<<16|g.getHours()<<11|g.getMinutes()<<5|g.getSeconds()>>1),r+=4,i>=0){var y=ur(l,i,s);if(y){var m=new S(
y-4);o=gr(o||{},{1:m}),L(m,0,l),L(m,8,i),s>=0&&(L(m,16,s),s=4294967295),l=i=4294967295}z(t,r,n.crc),z(t,r+4,i),z(t,r+8,l)}z(t,r+12,v),z(t,r+14,$r(o)),r+=16,s>=0&&
(z(t,r,f),z(t,r+6,n.attrs),z(t,r+10,s),r+=14),t.set(e,r),r+=v;for(var w in o){var C=o[w],U=C.length;z(t,r,+w),z(t,r+2,U),t.set(C,r+4),r+=4+U}return f&&(t.set(h,
r),r+=f),r},rt=function(t,r){return t>65535||r>4294967295?98:22},tt=function(t,r,n,e,a,i){(e>65535||i>4294967295)&&(z(t,r,101075792),t[r+4]=44,t[r+12]=t[r+14]=45,
L(t,r+24,e),L(t,r+32,e),L(t,r+40,a),L(t,r+48,i),z(t,r+56,117853008),L(t,r+64,r+n),t[r+72]=1,e=65535,a=i=4294967295,r+=76),z(t,r,101010256),z(t,r+8,e),z(t,r+10,e),
z(t,r+12,a),z(t,r+16,i)};function kr(t,r){r||(r={});var n=Object.create(null),e=[];Or(t,"",n,r);var a=0,i=0;for(var s in n){var h=n[s],v=h[0],f=h[1],o=f.level==0?0:8,l=tr(s),g=l.length,
D=f.comment,y=D&&tr(D),m=y?y.length:0,w=$r(f.extra);g>65535&&J(11),m>65535&&J(15);var C=o?Qr(v,f):v,U=C.length,Z=Jr();Z.p(v),e.push(gr(f,{size:v.length,crc:Z.d(),
c:C,f:l,m:y,u:g!=s.length||y&&D.length!=m,o:a,compression:o}));var E=30+g+w+ur(v.length,U,-1)+U;i+=E+46+g+w+ur(v.length,U,a)+m,a+=E}for(var A=new S(i+rt(e.length,
a)),B=a,x=i-a,c=0;c<e.length;++c){var l=e[c];A.set(l.c,Dr(A,l.o,l,l.f,l.u,l.c.length,-1)),a=Dr(A,a,l,l.f,l.u,l.c.length,l.o,l.m)}return tt(A,a,0,e.length,x,B),A}var nr="http://schemas.openxmlformats.org",Pr=`xmlns="${nr}/spreadsheetml/2006/main"`,qr=`${nr}/officeDocument/2006/relationships`,Zr="application/vnd.openxmlfo\
rmats-officedocument.spreadsheetml",Gr=(t,r)=>`<Relationships xmlns="${nr}/package/2006/relationships"><Relationship Id="r1" Type="${qr}/${t}" Target="${r}"/></\
Relationships>`,nt={"[Content_Types].xml":`<Types xmlns="${nr}/package/2006/content-types">
    <Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>
    <Override PartName="/xl/workbook.xml" ContentType="${Zr}.sheet.main+xml"/>
    <Override PartName="/xl/sheet.xml" ContentType="${Zr}.worksheet+xml"/></Types>`,"_rels/.rels":Gr("officeDocument","xl/workbook.xml"),"xl/_rels/workbook.xml.\
rels":Gr("worksheet","sheet.xml"),"xl/workbook.xml":`<workbook ${Pr} xmlns:r="${qr}"><sheets><sheet name="Result" sheetId="1" r:id="r1"/></sheets></workbook>`};
async function ot(t){let r=new Blob([`<worksheet ${Pr}><sheetData>`,...t,"</sheetData></worksheet>"]),n=Object.fromEntries(Object.entries(nt).map(([e,a])=>[e,tr(
a)]));return kr({...n,"xl/sheet.xml":new Uint8Array(await r.arrayBuffer())},{level:1})}export{ot as packWorkbook};
