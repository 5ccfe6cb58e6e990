var R,Kr,Oo,Ke,No,Mn,Vr,Pn,jr,Io,Do,Fa,Zt=Symbol.for("pv"),An={},Nn=[],Wa=/^m(i|n|o|s|text|space)$/,zr=Array.isArray,qo=Nn.slice,nt=Object.assign;function tt(e){
e&&e.parentNode&&e.remove()}function Gr(e,t,n){var r,s,i,a={},l=arguments.length;for(i in t)i=="key"?r=t[i]:i=="ref"&&typeof e!="function"?s=t[i]:a[i]=t[i];return l>
2&&(a.children=l>3?qo.call(arguments,2):n),Xt(e,a,r,s,null)}function Xt(e,t,n,r,s){var i={type:e,props:t,key:n,ref:r,__k:null,__:null,__b:0,__e:null,__c:null,constructor:Zt,__v:s||++Kr,__i:-1,__u:0};return!s&&R.vnode&&R.
vnode(i),i}function w(e){return e.children}function Tt(e,t){this.props=e,this.context=t,this.__g=0}function ot(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&ot(e.__,e.__i+1)}function Fr(e){(8&e.__g||(e.__g|=8,Ke.push(e),Mn++))&&No==
R.debounceRendering||((No=R.debounceRendering)||queueMicrotask)(Jr)}function Jr(){try{for(var e,t,n,r,s,i,a,l=1;Ke.length;)if(R.__k&&R.__k(),Ke.length>l&&Ke.sort(
Vr),e=Ke.shift(),l=Ke.length,e&&8&e.__g&&(s=e.__P)&&(r=(t=e.__v).__e,i=[],a=[],(n=nt({constructor:Zt},t)).__v=t.__v+1,R.vnode&&R.vnode(n),Uo(s,n,t,e.__n,s.namespaceURI,
32&t.__u?[r]:null,i,r||ot(t),32&t.__u,a),n.__v=t.__v,n.__.__k[n.__i]=n,Zr(i,n,a),t.__=t.__e=null,n.__e!=r))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(c){return c&&(n.__e=c.__e)})}finally{(Mn=Ke.length)&&(No||queueMicrotask)(Jr)}}function Qr(e,t,n,r,s,i,a,l,c,d,u){var p,f,m,h,y,S,_,g=r.__k||Nn;for(zr(
t)||(t=[t]),c=Ka(n,t,g,c,S=t.length),p=0;p<S;p++)(m=n.__k[p])!=null&&(f=~m.__i&&g[m.__i]||An,m.__i=p,_=Uo(e,m,f,s,i,a,l,c,d,u),h=m.__e,(f.ref!=m.ref||8&f.__u)&&
(f.ref&&Bo(f.ref,null,m,f),m.ref&&u.push(m.ref,m.__c||h,m)),y=y||h,!(4&m.__u)||m.__v&&c&&c==f.__e&&typeof m.type=="function"?typeof m.type=="function"&&_!==void 0?
c=_:h&&(c=h.nextSibling):c=Yr(m,c,e,!f.__v),f.__&&(f.__=f.__e=null),m.__u&=-21);return n.__e=y,c}function Ka(e,t,n,r,s){var i,a,l,c,d,u,p,f,m,h=n.length,y=h,S=0,
_=0,g=e.__k=Array(s);for(i=0;i<s;i++)(a=t[i])!=null&&typeof a!="boolean"&&typeof a!="function"?(typeof a!="object"||a.constructor===String?a=g[i]=Xt(null,a):zr(
a)?a=g[i]=Xt(w,{children:a}):a.constructor===Zt&&a.__b?a=g[i]=Xt(a.type,a.props,a.key,a.ref,a.__v):g[i]=a,c=i+S,a.__=e,a.__b=e.__b+1,l=null,~(d=a.__i=Va(a,n,c,y))&&
(y--,(l=n[d])&&(l.__u|=2)),l&&l.__v?(a.__u|=16,d==c-1?S--:d==c+1?S++:d!=c&&(d>c?S--:S++,_=1)):(~d||(s>h?S--:s<h&&S++),typeof a.type!="function"&&(a.__u|=4))):g[i]=
null;if(_){for(u=[],p=[],i=0;i<s;i++)if((a=g[i])&&16&a.__u){for(S=0,f=u.length;S<f;)u[m=S+f>>1]<a.__i?S=m+1:f=m;u[S]=a.__i,p[i]=S+1}for(S=u.length;i--;)p[i]&&(p[i]==
S?S--:g[i].__u|=4)}if(y)for(i=0;i<h;i++)!(l=n[i])||2&l.__u||(l.__e==r&&(r=ot(l)),Ho(l,l));return r}function Yr(e,t,n,r){var s,i,a,l,c;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(s=e.__k)for(i=0;i<s.length;i++)(a=s[i])&&(a.__=e,t=Yr(a,t,n,!1));return t}for(t&&!t.parentNode&&(t=ot(e))&&!t.parentNode&&(t=null),
l=e.__e,c=t;c&&c.nodeType==8;)c=c.nextSibling;for(l!=c&&(!r&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function Va(e,t,n,r){var s,i=e.key,a=e.type,l=t[n],c=l&&!(2&l.__u);if(l===null&&i==null||c&&i==l.key&&a==l.type)return n;if(r>(c?1:0)){for(s=n-1;s>=0;s--)if((l=
t[s])&&!(2&l.__u)&&i==l.key&&a==l.type)return s;for(s=n+1;s<t.length;s++)if((l=t[s])&&!(2&l.__u)&&i==l.key&&a==l.type)return s}return-1}function Wr(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function Rn(e,t,n,r,s){var i,a;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof r=="string"&&(e.style.
cssText=r=""),r)for(t in r)n&&t in n||Wr(e.style,t);if(n)for(t in n)r&&n[t]===r[t]||Wr(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof r=="function"||(a=Do[t]||(Do[t]=ja(t)),(e.__a||(e.__a={}))[t]=Io,i=t!=(t=t.replace(jr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,a,i):e.removeEventListener(t,a,i));else{if(s=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function ja(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[Pn]==null)t[Pn]=Io++;else if(t[Pn]<this.__a[e])return;return n(R.event?R.event(t):t)}}}function Uo(e,t,n,r,s,i,a,l,c,d){var u,p,
f,m,h,y,S,_,g,C,b,xe,St,M,ne,kt,Se,et,Ie=t.type;if(t.constructor!==Zt)return null;128&n.__u&&(c=32&n.__u,u=n.__c.__z)&&(t.__u|=c,p=i=[],u.nodeType==8?l=Ln(u,i):
i.push(u),l=i[0]||l),(u=R.__b)&&u(t);e:if(typeof Ie=="function"){f=a.length;try{if(_=t.props,g=(u=Ie.prototype)&&u.render,C=(u=Ie.contextType)&&r[u.__c],b=u?C?C.
props.value:u.__:r,(m=n.__c)?(t.__c=m,2&m.__g&&(m.__g|=1)):(g?t.__c=m=new Ie(_,b):(t.__c=m=new Tt(_,b),m.constructor=Ie,m.render=Ga),C&&C.sub(m),m.state||(m.state=
{}),m.__n=r,m.__g|=8,m.__h=[],m.__k=[]),g&&(m.__s||(m.__s=m.state),Ie.getDerivedStateFromProps&&(m.__s==m.state&&(m.__s=nt({},m.__s)),nt(m.__s,Ie.getDerivedStateFromProps(
_,m.__s)))),h=m.props,y=m.state,m.__v=t,n.__c){if(_!==h&&g&&!Ie.getDerivedStateFromProps&&m.componentWillReceiveProps&&m.componentWillReceiveProps(_,b),t.__v==n.
__v&&!(8&m.__g)||!(4&m.__g)&&m.shouldComponentUpdate&&m.shouldComponentUpdate(_,m.__s,b)===!1){t.__v!=n.__v&&(m.props=_,m.state=m.__s,m.__g&=-9),t.__e=n.__e,t.__k=
n.__k,t.__k.some(function(me){me&&(me.__=t)}),Nn.push.apply(m.__h,m.__k),m.__k=[],m.__h.length&&a.push(m),l=ot(n);break e}m.componentWillUpdate&&m.componentWillUpdate(
_,m.__s,b),g&&m.componentDidUpdate&&m.__h.push(function(){m.componentDidUpdate(h,y,S)})}else g&&!Ie.getDerivedStateFromProps&&m.componentWillMount&&m.componentWillMount(),
g&&m.componentDidMount&&m.__h.push(m.componentDidMount);m.context=b,m.props=_,m.__P=e,m.__g&=-5,xe=R.__r,St=g?1:25;do m.__g&=-9,xe&&xe(t),u=m.render(m.props,m.state=
m.__s,m.context);while(8&m.__g&&--St);g&&(Nn.push.apply(m.__h,m.__k),m.__k=[]),m.state=m.__s,m.getChildContext&&(r=nt({},r,m.getChildContext())),g&&n.__c&&m.getSnapshotBeforeUpdate&&
(S=m.getSnapshotBeforeUpdate(h,y)),M=u&&u.type===w&&u.key==null?u.props.children:u,_.__P&&(u=l,s=(e=_.__P).namespaceURI,c=i=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(me){me&&Ho(me,me)}),n.__k=null),l=n.__k&&ot(n,0)),l=Qr(e,M,t,n,r,s,i,a,l,c,d),_.__P&&(t.__e=null,l=u),t.__u&=-161,p&&p.some(tt),m.__h.length&&a.push(
m),1&m.__g&&(m.__g&=-4)}catch(me){if(a.length=f,t.__v=null,c||i)if(me&&me.then){if(t.__u|=128|c,i){for(~(Se=i.indexOf(l||void 0))||(Se=i.length);(et=i[Se-1])&&et.
nodeType==8;)Se--;for(;Se<i.length;Se++)if(et=i[Se])if(i[Se]=null,ne){if(et==kt)break}else{if(et.nodeType!=8)break;et.data.startsWith("$s")&&(kt=Ln(ne=et))}}if(!ne){
for(;l&&l.nodeType==8&&l.nextSibling;)l=l.nextSibling;ne=l}(u=Ln(ne=t.__c.__z||(t.__c.__z=ne)))?(t.__e=ne,l=u):t.__e=l,l=l&&l.nextSibling}else i&&i.some(tt);else
t.__e=n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(Hr){Hr&&(Hr.__=t)}),me&&me.then||Xr(t),(u=n.__c)&&u.__v!=t&&((t.__c=u).__v=t),R.__e(me,t,n)}}else l=t.__e=
za(n.__e,t,n,r,s,i,a,c,d,e);return(u=R.diffed)&&u(t),l}function Ln(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==
8){if(e.data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Xr(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Xr))}
function Zr(e,t,n){for(var r=0;r<n.length;)Bo(n[r++],n[r++],n[r++]);R.__c&&R.__c(t,e),e.some(function(s){try{e=s.__h,s.__h=[],e.some(function(i){i.call(s)})}catch(i){
R.__e(i,s.__v)}})}function za(e,t,n,r,s,i,a,l,c,d){var u,p,f,m,h,y,S,_,g=n.props||An,C=t.props,b=t.type;if(b=="svg"?s="http://www.w3.org/2000/svg":b=="math"?s="\
http://www.w3.org/1998/Math/MathML":s||(s="http://www.w3.org/1999/xhtml"),i){for(u=0;u<i.length;u++)if((h=i[u])&&(b?h.localName==b:h.nodeType==3)){e=h,i[u]=null;
break}}if(!e){if(_=d.ownerDocument||document,!b)return _.createTextNode(C);e=_.createElementNS(s,b,C.is?C:d),l&&(R.__m&&R.__m(t,i),l=!1),i=null}if(b){if(d=b=="t\
emplate"&&e.content||e,i=b=="textarea"&&C.defaultValue!=null?null:i&&qo.call(d.childNodes),!l&&i)for(g={},u=0;u<e.attributes.length;u++)g[(h=e.attributes[u]).name]=
h.value;for(u in g)h=g[u],u=="dangerouslySetInnerHTML"?f=h:u=="children"||u in C||u=="value"&&"defaultValue"in C||u=="checked"&&"defaultChecked"in C||Rn(e,u,null,
h,s);for(u in C)h=C[u],u=="children"?m=h:u=="dangerouslySetInnerHTML"?p=h:u=="value"?y=h:u=="checked"?S=h:l&&typeof h!="function"||g[u]===h||Rn(e,u,h,g[u],s);p?
(l||f&&(p.__html==f.__html||p.__html==e.innerHTML)||(e.innerHTML=p.__html),t.__k=[]):(f&&(e.textContent=""),(b=="foreignObject"||s=="http://www.w3.org/1998/Math\
/MathML"&&Wa.test(b))&&(s="http://www.w3.org/1999/xhtml"),Qr(d,m,t,n,r,s,i,a,i?i[0]:n.__k&&ot(n,0),l,c),i&&i.some(tt)),l&&b!="textarea"||(u="value",b=="progress"&&
y==null?e.removeAttribute(u):y==null||y===e[u]&&(b!="progress"||y)||Rn(e,u,y,g[u],s),u="checked",S!=null&&S!=e[u]&&Rn(e,u,S,g[u],s))}else g===C||l&&e.data==C||(e.
data=C);return e}function Bo(e,t,n,r){try{typeof e=="function"?t?t.__x=e(t)||1:r&&(r=r.__c||r.__e)&&(t=r.__x)&&(r.__x=null,typeof t=="function"?t():e(null)):e.current=
t}catch(s){R.__e(s,n)}}function Ho(e,t,n){var r,s,i,a;if(R.unmount&&R.unmount(e),!(r=e.ref)||r.current&&r.current!=e.__e||Bo(r,null,t,e),r=e.__c){if(r.componentWillUnmount)
try{r.componentWillUnmount()}catch(l){R.__e(l,t)}r.__P=r.__n=null}if(r=e.__k)for(a=0;a<r.length;a++)r[a]&&Ho(r[a],t,typeof e.type!="function"||n&&!e.props.__P);
n||((r=e.__c)&&(r=r.__z)&&(s=Ln(r,i=[]))&&(r==e.__e&&i.some(tt),tt(s),tt(r)),tt(e.__e)),e.__e=e.__c=e.__=null}function Ga(e,t,n){return this.constructor(e,n)}function es(e,t){
var n,r,s,i;R.__&&R.__(e,t),t.nodeType==9&&(t=t.documentElement),r=(n=e&&32&e.__u)?null:t.__k,t.__k=Xt(w,{children:[e]}),s=[],i=[],Uo(t,t.__k,r||An,An,t.namespaceURI,
r?null:t.firstChild?qo.call(t.childNodes):null,s,r?r.__e:t.firstChild,n,i),Zr(s,t.__k,i),t.__k.props.children=null}R={__e:function(e,t,n,r){for(var s,i,a;t=t.__;)if((s=t.__c)&&(t=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((a=(i=s.constructor)&&i.getDerivedStateFromError)&&s.setState(
i.getDerivedStateFromError(e)),s.componentDidCatch&&(s.componentDidCatch(e,r||{}),a=1),a&&8&s.__g)return void(s.__g|=2)}catch(l){e=l}}throw Mn=0,e}},Kr=0,Oo=function(e){
return e!=null&&e.constructor===Zt},Tt.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=nt({},this.state)),typeof e=="function"&&(e=
e(nt({},n),this.props)),e&&(nt(n,e),this.__v&&(t&&this.__k.push(t),Fr(this)))},Tt.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Fr(
this))},Tt.prototype.render=w,Ke=[],Mn=0,Vr=function(e,t){return e.__v.__b-t.__v.__b},Pn=Symbol(),jr=/(PointerCapture)$|Capture$/i,Io=0,Do={},Fa=0;var ls,le,ts,Fo=Object.is,Dn=0,cs=[],On=[],X=R,ns=X.__r,os=X.diffed,rs=X.__c,ss=X.unmount;function In(e){var t=ls++;X.__h&&X.__h(le,t,Dn||e),Dn=0;var n=le.__H||
(le.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function v(e){return Dn=1,Ja(ds,e)}function Ja(e,t,n){var r,s=In(2);return s.t=e,s.__c||(s.__=[n?n(t):ds(void 0,
t),function(i){var a=(s.__N||s.__)[0],l=s.t(a,i);Fo(a,l)||(s.__N=[l,s.__[1]],s.__c.setState({}))}],s.__c=le,le.__f||(le.__f=!0,le.shouldComponentUpdate=(r=le.shouldComponentUpdate,
function(i,a,l){var c=this.__H;if(!c)return!0;var d=!1,u=this.props!=i;if(c.__.some(function(f){f.__N&&(d=!0,Fo(f.__[0],f.__N[0])||(u=!0))}),r){var p=r.call(this,
i,a,l);return d?p||u:p}return!d||u}))),s.__}function $(e,t){var n=In(3);!X.__s&&Ko(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,le.__H.__h.push(n))}function ke(e,t){var n=In(
4);!X.__s&&Ko(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,le.__h.push(n))}function O(e){return Dn=5,pe(function(){return{current:e}},[])}function pe(e,t){var n=In(7);return Ko(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function us(e){for(var t,n=[],r=function(){try{en(t)}catch(s){e?X.__e(s,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw s},n.push(t))}};t=On.shift();)r();On=n}function Qa(){
var e;do for(us(1);e=cs.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(en),t.__h.some(Wo),t.__h=[]}catch(n){t.__h=[],X.__e(n,e.__v)}}while(On.length)}X.__k=us,
X.__r=function(e){ns&&ns(e);var t=e.__c,n=t.__H;n&&(le==t?t.__h=[]:(n.__h.some(en),n.__h.some(Wo)),n.__h=[],n.__.some(function(r){r.__N&&(r.__=r.__N),r.u=r.__N=
void 0})),le=t,ls=0},X.diffed=function(e){os&&os(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&as(cs.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),le=null},
X.__c=function(e,t){t.some(function(n){try{n.__h.some(en),n.__h=n.__h.filter(function(r){return!r.__||Wo(r)})}catch(r){n.__h=[function(){throw r}]}}),rs&&rs(e,t)},
X.unmount=function(e){ss&&ss(e);var t,n,r=e.__c;r&&r.__H&&(r.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}s.__P=n,as(On.push(s))}else en(s)}catch(i){t=i}}),r.__H=void 0,t&&X.__e(t,r.__v))};var is=typeof requestAnimationFrame=="function";function Ya(e){
var t=function(){clearTimeout(n),is&&cancelAnimationFrame(r),setTimeout(e)},n=setTimeout(t,35),r=is&&requestAnimationFrame(t)}function as(e){e!=1&&ts==X.requestAnimationFrame||
((ts=X.requestAnimationFrame)||Ya)(Qa)}function en(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function Wo(e){e.__c=e.__()}function Ko(e,t){return!e||
e.length!=t.length||t.some(function(n,r){return!Fo(n,e[r])})}function ds(e,t){return typeof t=="function"?t(e):t}var Xa=Symbol.for("preact-signals");function Hn(){if(qe>1)qe--;else{var e,t=!1;for((function(){var s=Un;for(Un=void 0;s!==void 0;){var i=s.S;if(i.v===s.v)for(var a=i.
t;a!==void 0;a=a.x)a.i===s.i&&(a.i=i.i);s=s.o}})();nn!==void 0;){var n=nn;for(nn=void 0,qn++;n!==void 0;){var r=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&ps(n))try{n.
c()}catch(s){t||(e=s,t=!0)}n=r}}if(qn=0,qe--,t)throw e}}function jo(e){if(qe>0)return e();Vo=++Za,qe++;try{return e()}finally{Hn()}}var tn,q=void 0;function Ue(e){
var t=q,n=tn;q=void 0,tn=void 0;try{return e()}finally{q=t,tn=n}}var nn=void 0,qe=0,qn=0,Za=0,Vo=0,Un=void 0,Bn=0;function ms(e){if(q!==void 0){var t=e.n;if(t===
void 0||t.t!==q)return t={i:0,S:e,p:q.s,n:void 0,t:q,e:void 0,x:void 0,r:t},q.s!==void 0&&(q.s.n=t),q.s=t,e.n=t,32&q.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=q.s,t.n=void 0,q.s.n=t,q.s=t),t}}function z(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}z.prototype.brand=Xa;z.prototype.h=function(){return!0};z.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:Ue(function(){var r;(r=t.W)==null||r.call(t)}))};z.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
r=e.x;n!==void 0&&(n.x=r,e.e=void 0),r!==void 0&&(r.e=n,e.x=void 0),e===this.t&&(this.t=r,r===void 0&&Ue(function(){var s;(s=t.Z)==null||s.call(t)}))}};z.prototype.
subscribe=function(e){var t=this;return fe(function(){var n=t.value;Ue(function(){return e(n)})},{name:"sub"})};z.prototype.valueOf=function(){return this.value};
z.prototype.toString=function(){return this.value+""};z.prototype.toJSON=function(){return this.value};z.prototype.peek=function(){var e=this;return Ue(function(){
return e.value})};Object.defineProperty(z.prototype,"value",{get:function(){var e=ms(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(qn>100)throw new Error("Cycle detected");(function(n){qe!==0&&qn===0&&n.l!==Vo&&(n.l=Vo,Un={S:n,v:n.v,i:n.i,o:Un})})(this),this.v=e,this.i++,Bn++,qe++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{Hn()}}}});function x(e,t){return new z(e,t)}function ps(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function fs(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function hs(e){
for(var t=e.s,n=void 0;t!==void 0;){var r=t.p;t.i===-1?(t.S.U(t),r!==void 0&&(r.n=t.n),t.n!==void 0&&(t.n.p=r)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=r}e.s=
n}function rt(e,t){z.call(this,void 0,t),this.x=e,this.s=void 0,this.g=Bn-1,this.f=4}rt.prototype=new z;rt.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===Bn))return!0;if(this.g=Bn,this.f|=1,this.i>0&&!ps(this))return this.f&=-2,!0;var e=q;try{fs(this),q=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return q=e,hs(this),this.f&=-2,!0};rt.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}z.prototype.S.call(this,e)};rt.prototype.U=function(e){if(this.t!==void 0&&(z.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};rt.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(rt.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=ms(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function B(e,t){return new rt(e,t)}function gs(e){var t=e.j;if(e.j=void 0,typeof t=="function"){qe++;var n=q;
q=void 0;try{t()}catch(r){throw e.x=void 0,e.f&=-2,e.f|=8,zo(e),r}finally{q=n,Hn()}}}function zo(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.s=void 0,gs(e)}function el(e){
if(q!==this)throw new Error("Out-of-order effect");hs(this),q=e,this.f&=-2;try{8&this.f&&zo(this)}finally{Hn()}}function Ct(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,tn&&tn.push(this)}Ct.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};Ct.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,gs(this),fs(this),qe++;var e=q;
return q=this,el.bind(this,e)};Ct.prototype.N=function(){2&this.f||(this.f|=2,this.u=nn,nn=this)};Ct.prototype.d=function(){this.x=void 0,this.f|=8,1&this.f||zo(
this)};Ct.prototype.dispose=function(){this.d()};function fe(e,t){var n=new Ct(e,t);try{n.c()}catch(s){throw n.d(),s}var r=n.d.bind(n);return r[Symbol.dispose]=
r,r}var bs,Wn,Fn,nl=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var vs=[];fe(function(){bs=this.N})();function st(e,t){R[e]=t.bind(null,R[e]||function(){})}function on(e){if(Fn){var t=Fn;Fn=void 0,t()}Fn=e&&e.S()}function ys(e){
var t=this,n=e.data,r=rl(n);r.name="ReactiveDom",r.value=n;var s=pe(function(){for(var l=t,c=t.__v;c=c.__;)if(c.__c){c.__c.__$f|=4;break}var d=B(function(){var m=r.
value.value;return m===0?0:m===!0?"":m||""}),u=B(function(){return!Array.isArray(d.value)&&!Oo(d.value)}),p=fe(function(){if(this.N=_s,u.value){var m=d.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=m)}}),f=t.__$u.d;return t.__$u.d=function(){p(),f.call(this)},[u,d]},[]),i=s[0],a=s[1];return i.value?a.
peek():a.value}ys.displayName="ReactiveTextNode";Object.defineProperties(z.prototype,{constructor:{configurable:!0,value:Gr(w,null).constructor},type:{configurable:!0,
value:ys},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});st("__b",function(e,t){if(on(),
Wn=void 0,typeof t.type=="string"){var n,r=t.props;for(var s in r)if(s!=="children"){var i=r[s];i instanceof z&&(n||(t.__np=n={}),n[s]=i,r[s]=i.peek())}}e(t)});
st("__r",function(e,t){if(e(t),t.type!==w){on();var n,r=t.__c;r&&(r.__$f&=-2,(n=r.__$u)===void 0&&(r.__$u=n=(function(s,i){var a;return fe(function(){a=this},{name:i}),
a.c=s,a})((function(s){return function(){var i;nl&&((i=this.y)==null||i.call(this)),s.__$f|=1,s.setState({})}})(r),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),Wn=r,on(n)}});st("__e",function(e,t,n,r){on(),Wn=void 0,e(t,n,r)});st("diffed",function(e,t){on(),Wn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var r=t.__np,s=t.props,i=n.U;if(i)for(var a in i){var l=i[a];l===void 0||r&&a in r||(l.d(),i[a]=void 0)}if(r){i||(i={},n.U=i);for(var c in r){var d=i[c],
u=r[c];d===void 0?(d=ol(n,c,u,s),i[c]=d):d.o(u,s)}}}e(t)});function ol(e,t,n,r){var s=t in e&&e.ownerSVGElement===void 0,i=x(n);return{o:function(a,l){i.value=a,
r=l},d:fe(function(){this.N=_s;var a=i.value.value;r[t]!==a&&(r[t]=a,s?e[t]=a:a!=null&&(a!==!1||t[4]==="-")?e.setAttribute(t,a):e.removeAttribute(t))})}}st("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var r=n.U;if(r){n.U=void 0;for(var s in r){var i=r[s];i&&i.d()}}}var a=t.__np;if(a){var l=t.props;
for(var c in a)l[c]=a[c]}t.__np=void 0}else{var d=t.__c;if(d){d.__$f|=8;var u=d.__$u;u&&(d.__$u=void 0,u.d());var p=d.__$m;if(p){d.__$m=void 0;for(var f;f=p.pop();)
f[Symbol.dispose]&&f[Symbol.dispose]()}}}e(t)});st("__k",function(e){return Ue(e)});st("__h",function(e,t,n,r){r<3&&(t.__$f|=2),e(t,n,r)});Tt.prototype.shouldComponentUpdate=
function(e,t){if(this.__R)return!0;var n=this.__$u,r=n&&n.s!==void 0;for(var s in t)return!0;if(this.__f||typeof this.u=="boolean"&&this.u===!0){var i=2&this.__$f;
if(!(r||i||4&this.__$f)||1&this.__$f)return!0}else if(!(r||4&this.__$f)||3&this.__$f)return!0;for(var a in e)if(a!=="__source"&&e[a]!==this.props[a])return!0;for(var l in this.
props)if(!(l in e))return!0;return!1};function rl(e,t){return pe(function(){return x(e,t)},[])}var sl=function(e){queueMicrotask(function(){queueMicrotask(e)})};function il(){jo(function(){for(var e;e=vs.shift();)bs.call(e)})}function _s(){vs.push(this)===1&&(R.requestAnimationFrame||sl)(il)}var Be=x(sessionStorage.getItem("authorization")),ee=class extends Error{constructor(n,r){super(r);this.status=n}status},Et=class extends Error{},it=e=>!(e instanceof
ee)||e.status===504,al={401:"Permission denied.",404:"This node does not support this operation.",503:"The node is overloaded or has no leader."},$t=e=>new URL(
`..${e}`,location.href).href,Go=()=>({"x-quorlite-console":"1",...Be.value&&{authorization:Be.value}}),Jo=(e,t)=>e>=200&&e<=299||e===507&&!!t?.startsWith("appli\
cation/json");async function G(e,t={}){let n;try{n=await fetch($t(e),{...t,headers:{...Go(),...t.headers},cache:"no-store"})}catch(r){throw t.signal?.aborted?r:
new Et("The node is unreachable.")}if(Jo(n.status,n.headers.get("content-type")))return n;throw[502,503,504].includes(n.status)&&!n.headers.has("x-rqlite-versio\
n")?new Et(`The node is unreachable. A gateway returned HTTP ${n.status}.`):Qo(n.status,await n.text().catch(()=>""))}function Qo(e,t){let n=t.trim();try{n=JSON.
parse(n).error??n}catch{}return new ee(e,n||al[e]||`The node returned HTTP ${e}.`)}async function re(e,t){return(await G(e,t)).json()}async function*Kn(e){let t=e.
body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:r="",done:s}=await t.read(),i=(n+r).split(`
`);if(n=s?"":i.pop()??"",yield*i.filter(a=>a!==""),s)return}}function Vn(e,t={}){let n=s=>`'${s.replaceAll("'","'\\''")}'`,r=["curl"];return t.method&&r.push("-\
X",t.method),t.type&&r.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&r.push("--data-binary",n(t.body)),[...r,n($t(e))].join(" ")}var J=x(null),se=x(null),k=e=>J.value?.permissions.includes(e)===!0,Le=()=>J.value?.grants!==void 0;async function ws(e,t){try{let n=await re("/quorlite/me",{signal:t,
headers:e?{authorization:e}:{}});return e&&n.user===null?null:n}catch(n){if(n instanceof ee&&n.status===401)return null;throw n instanceof ee&&n.status===403&&(se.
value={reason:n.message}),n}}async function xs(e){let t=await ws(Be.value,e);if(t){JSON.stringify(t)!==JSON.stringify(J.value)&&(J.value=t);return}let n="You we\
re logged out, because your password, token or permissions have changed.";se.value={reason:Be.value?n:""},Be.value=null,sessionStorage.removeItem("authorization")}
async function Ss(e){let t=await ws(e);if(!t)throw new Error("The credentials are invalid, or the user does not have the ui permission.");if(sessionStorage.setItem(
"authorization",e),J.value?.user&&J.value.user!==t.user)return location.reload();Be.value=e,J.value=t,se.value=null}function ks(){sessionStorage.removeItem("aut\
horization"),location.reload()}var ll=new Intl.NumberFormat("en-US"),T=e=>ll.format(Math.round(e)),E=(e,t,n=`${t}s`)=>`${T(e)} ${e===1?t:n}`;function Pt(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:F(e)}function F(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var Ts=["B","kB","MB","GB","TB"];function W(e){let t=0;for(;e>=1e3&&t<Ts.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${Ts[t]}`}var Cs=e=>e.replace(/^dir:(.*?)\/*, file:/,"$1/"),cl=new Intl.DateTimeFormat(void 0,{timeZoneName:"short"}),
rn=e=>cl.formatToParts(e).find(({type:t})=>t==="timeZoneName")?.value??"",Rt=e=>new Date(e-new Date(e).getTimezoneOffset()*6e4).toISOString().slice(0,19);function A(e){
let t=new Date(e).getTime(),[n,r]=Rt(t).split("T");return`${n===Rt(Date.now()).split("T")[0]?"":`${n} `}${r} ${rn(t)}`}function Te(e,t="and"){return e.length<2?
e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var Lt=e=>AbortSignal.any([e,AbortSignal.timeout(15e3)]);function Ve(e,t){let n=new AbortController,r=0,s=!1,i=async()=>{s||document.hidden||n.signal.aborted||(clearTimeout(
r),s=!0,await t(n.signal).catch(()=>{}),s=!1,r=setTimeout(i,e))};return document.addEventListener("visibilitychange",i,{signal:n.signal}),i(),()=>n.abort()}var L=x(null),N=x([]),Me=x([]),Mt=B(()=>J.value!==null&&!k("status")),sn=x({}),D=B(()=>Object.values(sn.value).sort()[0]??null),$s=0,He=()=>Date.now()+$s,jn=B(()=>{
let{db_size:e=0,wal_size:t=0}=L.value?.store.sqlite3??{};return e+t}),Yo=new Map,P=B(()=>L.value?.store.node_id??""),Q=B(()=>N.value.find(e=>e.leader&&e.reachable)?.
id??L.value?.store.leader?.node_id??""),at=B(()=>P.value!==""&&Q.value===P.value),je=B(()=>N.value.some(e=>e.id===P.value&&!e.voter&&!e.catching_up)),ze=B(()=>L.
value!==null&&Q.value===""&&D.value===null),zn=e=>Me.value.some(t=>t.name===e),an=B(()=>Me.value.some(({name:e,node:t})=>e==="node_removed"&&t===P.value)),ln=B(
()=>Math.max(L.value?.store.raft?.commit_index??0,...N.value.filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function lt(e){return e.quarantine?"quarantin\
ed":e.blocked_index?"blocked":void 0}function cn(e){return e.leader&&e.reachable&&!e.blocked_index?0:e.applied_index&&ln.value-e.applied_index}function ul(e){let t=Date.
now();N.value=e;for(let n of e){let r=cn(n),s=(Yo.get(n.id)??[]).filter(({at:i})=>t-i<3e4);r!==void 0&&Yo.set(n.id,[...s,{at:t,behind:r}])}}function Gn(e){let t=Yo.
get(e)??[],[n,r]=[t[0],t.at(-1)];if(!n||!r||r.behind<=100||r.at-n.at<4e3)return;let s=(n.behind-r.behind)*1e3/(r.at-n.at);return s>0?r.behind/s:void 0}async function Rs(e){
let[t,n,r]=await Promise.all([re("/nodes?nonvoters&ver=2&timeout=2s",{signal:e}).catch(s=>{if(s instanceof ee&&s.status===503)return{nodes:[]};throw s}),re("/st\
atus",{signal:e}).then(s=>($s=Date.parse(s.node.current_time)-Date.now(),s)),re("/quorlite/problems?timeout=2s",{signal:e})]);Me.value=r.problems,L.value=n,ul(t.
nodes)}var Ps=()=>Rs().catch(()=>{});function Es(e,{intervalMs:t,overdueMs:n},r){let s=()=>{let{[e]:l,...c}=sn.peek();l&&(sn.value=c)},i=async l=>{let c=Date.now(),
d=()=>{l.aborted||(sn.value={[e]:c,...sn.value})},u=setTimeout(d,n);await r(Lt(l)).then(s,p=>{p instanceof ee&&p.status===401||d()}),clearTimeout(u)},a=Ue(()=>Ve(
t,i));return()=>{a(),s()}}function Ls(){let e={intervalMs:1500,overdueMs:3e3};fe(()=>se.value?void 0:Es("user",e,xs));let t=B(()=>!se.value&&k("status"));fe(()=>{
if(t.value)return Es("nodes",{intervalMs:3e3,overdueMs:8e3},Rs);L.value=null,N.value=[],Me.value=[]})}var dl=Symbol.for("pv"),ml=0;function o(e,t,n,r,s,i){t||(t={});var a,l,c=t;if("ref"in c&&typeof e!="function")for(l in c={},t)l=="ref"?a=t[l]:c[l]=t[l];var d={type:e,props:c,key:n,ref:a,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:dl,__v:--ml,__i:-1,__u:0};return(s||i)&&(d.__source=s,d.__self=i),R.vnode&&R.vnode(d),d}var un="timeout=5s";function At(e,t){let[n,r]=v({data:null,error:""}),[s,i]=v(0);return $(()=>{let a=async c=>{try{r({data:await re(e,{signal:c}),error:""})}catch(d){
c.aborted||r(({data:u})=>({data:u,error:d.message}))}};if(t)return Ve(t,a);let l=new AbortController;return a(l.signal),()=>l.abort()},[e,s]),{...n,reload:()=>i(
a=>a+1)}}function Jn({activity:{data:e,error:t}}){let n=e?.nodes.filter(r=>r.error)??[];return o(w,{children:[t&&!D.value&&o("p",{class:"error",role:"alert",children:t}),
n.length>0&&o("p",{class:"warning",role:"status",title:n.map(r=>r.error).join(`
`),children:[Te(n.map(r=>r.id))," did not respond, so this list may be incomplete."]})]})}function Nt({title:e,permission:t}){return o("section",{class:"page ac\
tivity",children:o("div",{class:"headline",children:o("div",{children:[o("h1",{children:e}),o("p",{children:["This page requires the ",t," permission."]})]})})})}var Ms="Recent events",pl=5e3;function fl({events:e}){return o("table",{class:"events","aria-label":"Events",children:[o("thead",{children:o("tr",{children:[o("\
th",{children:"Time"}),o("th",{children:"Kind"}),o("th",{children:"Event"}),o("th",{children:"Reported by"})]})}),o("tbody",{children:e.map(t=>o("tr",{children:[
o("td",{class:"soft",children:o("time",{dateTime:t.time,title:t.time,children:A(t.time)})}),o("td",{class:"soft",children:t.kind}),o("td",{children:[t.level==="\
warning"&&o("span",{class:"sr-only",children:"Warning: "}),o("p",{class:t.level==="warning"?"warn":"",children:t.summary}),t.detail&&o("p",{class:"soft",children:t.
detail})]}),o("td",{class:"soft",children:[...t.reported_by].sort().join(", ")})]}))})]})}function hl(){let[e,t]=v(""),n=At(`/quorlite/events?limit=1000&${un}`,
pl),r=n.data?.events??[],s=[...new Set(["",e,...r.map(i=>i.kind)])].sort();return o("section",{class:"page activity",children:[o("div",{class:"headline",children:o(
"div",{children:[o("h1",{children:Ms}),o("p",{children:"What the nodes have observed since they started, newest first."})]})}),o("div",{class:"toolbar",children:o(
"label",{class:"pick",children:["Kind"," ",o("select",{value:e,onChange:i=>t(i.currentTarget.value),children:s.map(i=>o("option",{value:i,children:i||"All kinds"}))})]})}),
o(Jn,{activity:n}),n.data?o(fl,{events:r.filter(i=>!e||i.kind===e)}):!n.error&&o("p",{class:"note delayed",children:"Loading\u2026"})]})}function As(){return k(
"status")?o(hl,{}):o(Nt,{title:Ms,permission:"status"})}var he=class{constructor(t){this.text=t}text;toString(){return this.text}valueOf(){return Number(this.text)}},Ns=34,gl=92,Ds=91,bl=93,Os=123,vl=125,yl=3,Is=4,_l=5,
Qn=class{constructor(t){this.onRows=t}onRows;#o=0;#i=!1;#a=!1;#e=!1;#r=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,r=0,s=i=>{let a=t.slice(n,i);this.#e?this.#n+=
a:this.#s+=a,n=i};for(let i=0;i<t.length;i++){let a=t.charCodeAt(i);if(this.#i){this.#a?this.#a=!1:a===gl?this.#a=!0:a===Ns&&(this.#i=!1);continue}if(a===Ns)this.#i=
!0;else if(a===Ds||a===Os)this.#o++,this.#o===yl&&a===Os&&this.#r++,this.#o===_l&&a===Ds&&!this.#e&&(s(i),this.#l());else if(a===bl||a===vl){if(this.#o--,!this.#e)
continue;if(this.#o===Is)s(i+1),r=this.#n.length;else if(this.#o<Is){if(!this.#c(r))return!1;this.#n="",r=0,this.#e=!1,n=i}}}return s(t.length),!this.#e||this.#c(
r)}#l(){let t=JSON.parse(`${this.#s}]}]}`).results,{columns:n=[],types:r=[]}=t[this.#r]??{};this.#t={columns:n,types:r},this.#e=!0,this.#n=""}#c(t){if(t===0||!this.#t)
return!0;let n=this.#n.slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#r,this.#t,kl(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.
parse(this.#s)}},wl=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,xl=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function Sl(e){return xl(e)?`{"integer":"${e}\
"}`:/(\.0|e\+999)$/.test(e)?`{"real":"${e}"}`:e}function kl(e){let t=/\d{16}|\.0[,\]]|e\+999/.test(e)?e.replace(wl,Sl):e,n=JSON.parse(`[${t}]`);for(let r of n)for(let s=0;s<
r.length;s++){let i=r[s];if(typeof i!="object"||i===null)continue;let a=i;r[s]=Array.isArray(i)?Uint8Array.from(i):"real"in a?new he(a.real):BigInt(a.integer)}return n}var ct="stored_values&lossy_text",Us=["weak","linearizable","strong","none"];function Tl(e){return e instanceof he?e.text:typeof e=="bigint"?e.toString():e instanceof
Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function ut(e){return`[${e.map(({sql:n,values:r=[],rows:s})=>{let[i,a]=[JSON.stringify(n),r.map(Tl).join()];return s!==
void 0?`{"sql":${i},"params":[${a}],"rows":${s}}`:a?`[${i},${a}]`:i}).join()}]`}var Ne=()=>crypto.getRandomValues(new Uint32Array(4)).join("-"),Cl={"content-typ\
e":"application/json"};async function ce(e,t,n,r={}){let s=t.length>1&&!e.startsWith("/db/query"),i=await G(s?`${e}${e.includes("?")?"&":"?"}transaction`:e,{method:"\
POST",body:ut(t),...r,headers:{...Cl,...r.headers}}),a=new Qn(n),l=new TextDecoder,c=i.body?.getReader(),d=p=>i.headers.get(p),u={servedBy:d("x-rqlite-served-by"),
index:Number(d("x-quorlite-index")??0),session:d("x-quorlite-session"),transaction:d("x-quorlite-transaction")};for(;c;){let{done:p,value:f}=await c.read();if(p)
break;if(!a.push(l.decode(f,{stream:!0})))return await c.cancel(),{results:[],...u,isTruncated:!0}}return{...a.finish(),...u,isTruncated:!1}}var dt=x(!0),mt=()=>({
sql:`PRAGMA foreign_keys=${dt.value?"ON":"OFF"}`});async function Yn(e,t,n,r){if(Le())return ce(e,t,n,r);let s=await ce(e,[mt(),...t],(l,c,d)=>n(l-1,c,d),r),[i,
...a]=s.results??[];return{...s,results:a,error:s.error??i?.error}}var Ae=class extends Error{message="The outcome of this write is unknown. It is safe to retry\
: the write will not be applied twice."},qs=new Set;async function Xo(e,t){try{let n=await t({"idempotency-key":e});if(n.code!=="outcome_unknown")return n}catch(n){
if(!it(n)&&!qs.has(e))throw n}throw qs.add(e),new Ae}async function Dt(e,t){let n=await Xo(t,s=>Yn("/db/execute",e,()=>!0,{headers:s})),r=n.error??n.results.find(
s=>s.error)?.error;if(r)throw new Error(r,{cause:n.code});return n.index}async function De(e,t="",n){let r=e.map(()=>[]),s=await ce(`/db/query?${ct}&skip_statis\
tics${t}`,e,(a,l,c)=>!!r[a]?.push(...c),n),i=s.error??s.results.find(a=>a.error)?.error;if(i)throw new Error(i);return s.results.map((a,l)=>({columns:a.columns??
[],rows:r[l]??[]}))}var El=300,dn=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),ie=e=>e===null?"":e instanceof Uint8Array?`x'${dn(e)}'`:String(e);function Oe(e){return e===
null?"NULL":e instanceof Uint8Array?`x'${dn(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,El).replace(/[\r\n]+/g,
" \u21B5 "):String(e)}function oe(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:ie(e)}var Bs=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|COLLATE BINARY|IS NULL|IS|NULL)\b(?!"))/),
ge=e=>typeof e=="number"||typeof e=="bigint"||e instanceof he,H=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!$l.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,$l=new Set(
`abort action add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));var I=x(null),Ot=x(""),Hs='SELECT m.name, c.name, c.type, c."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c',Rl=[
`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('table', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`${Hs} WHERE m.sql LIKE 'CREATE T\
ABLE%' ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to", f.on_delete FROM sqlite_schema m JOIN pragma_foreign_key_list(m.name) f WHERE \
m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index_list(m.name) i J\
OIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
Y=e=>e==null?"":String(e);function Pl([e,t,n,r,s]){let i=new Map;for(let[l,c,d,u]of e?.rows??[]){let p={name:Y(l),type:Y(c),withoutRowid:d===1,sql:Y(u)};i.set(p.
name,{...p,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[l,c,d,u,p,f,m]of t?.rows??[]){if(m===1)continue;let h={name:Y(c),type:Y(d).toLowerCase(),notNull:u===
1,key:Number(f),generated:m!==0};i.get(Y(l))?.columns.push({...h,default:p===null?null:Y(p)})}for(let[l,c,d,u,p,f]of n?.rows??[]){let m=i.get(Y(l))?.foreignKeys??
[],h=m.find(y=>y.id===c)??{id:Number(c),from:[],table:Y(u),to:[],onDelete:Y(f)};m.includes(h)||m.push(h),h.from.push(Y(d)),p!==null&&h.to.push(Y(p))}for(let[l,c,
d,u,p]of r?.rows??[]){let f=i.get(Y(l))?.indexes??[],m=f.find(h=>h.name===c)??{name:Y(c),unique:d===1,isExplicit:u==="c",columns:[]};f.includes(m)||f.push(m),m.
columns.push(p===null?"(expression)":Y(p))}for(let[l,c,d]of s?.rows??[])i.get(Y(l))?.triggers.push({name:Y(c),sql:Y(d)});let a=[...i.values()];for(let l of a.flatMap(
c=>c.foreignKeys)){let c=Zo(a,l.table);l.table=c?.name??l.table,l.to.length===0&&(l.to=mn(c))}return{tables:a}}function Zo(e,t){let n=s=>s.replace(/[A-Z]/g,i=>i.
toLowerCase()),r=n(t);return e.find(s=>n(s.name)===r)}var mn=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function Ll(e,t){
let n=e.filter(([,a])=>a!=="table").map(([a])=>({sql:`${Hs} WHERE m.type <> 'trigger' AND m.name = ${oe(Y(a))}`})),r=[];if(n.length===0)return r;let s=`/db/quer\
y?${ct}&skip_statistics&level=${t}`,i=await ce(s,n,(a,l,c)=>(r.push(...c),!0));if(i.error)throw new Error(i.error);return r}async function Ml(e){let t=await De(
Rl,`&level=${e}`),[n,r]=t;return n&&r&&(r.rows=r.rows.concat(await Ll(n.rows,e))),t}async function Al(e,t){let n=e.flatMap(a=>/^(.*):select$/s.exec(a)?.[1]??[]),
[r,s,i]=[[],[],[]];for(let a of n){let l=["table_xinfo","foreign_key_list"].map(u=>({sql:`PRAGMA ${u}(${oe(a)})`})),[c,d]=await De(l,`&level=${t}`);if(c?.rows.length){
r.push([a,c.rows.some(([,,,,,u])=>u)?"table":"relation"]);for(let[,...u]of c.rows)s.push([a,...u]);for(let[u,,p,f,m,,h]of d?.rows??[])i.push([a,u,f,p,m,h])}}return[
r,s,i].map(a=>({columns:[],rows:a}))}async function U(e="weak"){if(!k("query"))return;let t=J.value?.grants;try{I.value=Pl(await(t?Al(t,e):Ml(e))),Ot.value=""}catch(n){
if(e!=="none")return U("none");Ot.value=n.message}}var Fs=e=>["CREATE","DROP","ALTER"].includes(e);var It=x(null),Ws=0;function te(e,t="status"){It.value={text:e,role:t},clearTimeout(Ws),Ws=setTimeout(()=>It.value=null,4e3)}async function V(e,t="Copied."){if(navigator.
clipboard)await navigator.clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).
append(n),n.select(),document.execCommand("copy"),n.remove()}te(t)}function qt(e,t){let n=document.createElement("a");n.href=URL.createObjectURL(new Blob(e,{type:"\
application/octet-stream"})),n.download=t,n.click(),setTimeout(()=>URL.revokeObjectURL(n.href),6e4)}function Z({name:e}){return o(w,{children:e.split(/(?<=_)(?!_)/).flatMap((t,n)=>n===0?t:[o("wbr",{}),t])})}var j=x(null);function Ce(e){let t=O(null);return ke(()=>{let n=t.current,r=document.activeElement;return n?.showModal(),()=>{n?.close(),r instanceof HTMLElement&&
r.focus()}},[]),o("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:o(
"div",{children:e.children})})}function Ks(){let e=j.value;return e&&o(Nl,{options:e},e.title)}function Nl({options:e}){let[t,n]=v({busy:!1,error:"",typed:""}),
r=()=>j.value=null,s=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),j.value===e&&r()}catch(l){let{message:c}=l;j.value!==e&&te(c,"alert"),n(d=>({...d,
busy:!1,error:c}))}},{request:i,requiredText:a}=e;return o(Ce,{label:e.title,onClose:r,children:[o("h2",{children:o(Z,{name:e.title})}),o("ul",{children:e.lines.
map(l=>o("li",{children:l}))}),i&&o("p",{class:"request",children:[o("code",{children:`${i.method} ${i.path} ${i.body??""}`}),o("button",{type:"button",onClick:()=>V(
Vn(i.path,i)),children:"Copy as curl"})]}),t.error&&o("p",{class:"error",role:"alert",children:t.error}),o("form",{onSubmit:l=>{l.preventDefault(),s()},children:[
a&&o("label",{class:"typed",children:["Type ",o("code",{children:a}),o("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.value}),autocomplete:"off",
spellcheck:!1})]}),o("button",{type:"button",class:"plain",onClick:r,autofocus:!0,children:t.busy?"Hide":"Cancel"}),o("button",{class:e.kind,disabled:t.busy||a!==
void 0&&t.typed!==a,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}var Ge=x(null);function Vs(){let e=Ge.value;if(e===null)return null;let t=()=>Ge.value=
null;return o(Ce,{label:"Full value",class:"value",onClose:t,children:[o("pre",{tabIndex:0,children:e}),o("form",{children:[o("button",{type:"button",class:"pla\
in",onClick:()=>V(e),children:"Copy"}),o("button",{type:"button",class:"plain",onClick:t,autofocus:!0,children:"Close"})]})]})}function Xn({disabled:e=!1}){return o("label",{class:"pick",hidden:Le(),title:"Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from \
this tab",children:[o("input",{type:"checkbox",checked:dt.value,disabled:e,onChange:t=>dt.value=t.currentTarget.checked})," ","Foreign keys"]})}var Zn=()=>dt.value?
["Foreign keys are enforced, so DROP TABLE fails if it would delete or change rows in other tables."]:[];var Dl=100,Ol=1e6;function eo(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}function pn(e,t){try{localStorage.setItem(e,JSON.stringify(
t))}catch{localStorage.removeItem(e)}}var Je=x(eo("query.history",[]));function er(e){Je.value=e;let t=[],n=0;for(let r of e)n+r.length>Ol||(n+=r.length,t.push(
r));pn("query.history",t)}function tr(e){let t=e.trim();t&&er([t,...Je.value.filter(n=>n!==t)].slice(0,Dl))}function to(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new he(Il(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],r=>parseInt(r,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var Il=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function js(e){if(e==="")return"";let t=to(e);return t===null?
"NULL":t instanceof he?"number":t instanceof Uint8Array?"blob":"text"}var nr=(e,t)=>({...e,parameters:e.parameters.map(n=>n.startsWith("?")?`${n} in ${t}`:n)}),
zs=(e,t)=>({sql:e.sql,values:e.parameters.map(n=>n?to(t[n]??""):null)});var fn=x(null);function Ee(e){let t=n=>{let r=n.currentTarget;n.stopPropagation(),fn.value=fn.value?.button===r?null:{actions:e.actions(),anchor:r.getBoundingClientRect(),
button:r}};return o("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var no=()=>o("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>o("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Gs(){let e=O(null),t=fn.value;if($(()=>{let i=()=>fn.
value=null;return addEventListener("click",i),addEventListener("resize",i),()=>{removeEventListener("click",i),removeEventListener("resize",i)}},[]),$(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=i=>{let a=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[i.
key];(i.key==="Escape"||i.key==="Tab")&&(fn.value=null,t.button.focus()),l&&(i.preventDefault(),a.at((a.indexOf(document.activeElement)+l)%a.length)?.focus())},
r=t.anchor.bottom+t.actions.length*28+16<innerHeight,s={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...r?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return o("div",{class:"menu",role:"menu",ref:e,style:s,onKeyDown:n,children:t.actions.map(({name:i,red:a,href:l,run:c})=>l?o("a",{role:"men\
uitem",tabIndex:-1,href:l,children:i}):o("button",{type:"button",role:"menuitem",tabIndex:-1,class:a?"red":"",onClick:c,children:i}))})}var Qe=26,Js=3,ql=100,rr=360,Ul=64,Bl=15e6,Hl=0,or=document.createElement("canvas").getContext("2d");function Fl(e){return or?(or.font="600 12px system-ui, sans\
-serif",Math.ceil(or.measureText(e).width)+28):rr}var oo=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#o.className="grid-head",this.#o.setAttribute("role","row"),this.#i.className="\
grid-space",this.#i.setAttribute("role","rowgroup"),this.element.append(this.#o,this.#i),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#b(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#_(n)),this.#m.observe(this.element)}options;element=document.createElement("div");#o=document.createElement("div");#i=document.createElement(
"div");#a=new Map;#e=0;#r=null;#s=-1;#n=!1;#t=[0,0];#l=[];#c=[];#m=new ResizeObserver(()=>this.render());#d=`grid-${++Hl}`;destroy(){this.#m.disconnect()}rowAt(t){
return this.#r?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#r=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#i.style.height=`${Math.min(Bl,t*Qe)}px`,this.#r&&this.#r.length!==t&&this.#f(),this.render()}#h(){let{columns:t,value:n,numbered:r=!0}=this.options,
s=Math.min(ql,this.#e),i=Array.from({length:s},(h,y)=>y);this.#c=t.map((h,y)=>{let S=i.map(_=>n(_,y)).filter(_=>_!==null);return this.options.numeric?.[y]??(S.length>
0&&S.every(ge))});let a=t.map(h=>Math.min(rr,Fl(this.options.sortable?`${h} \u2193`:h)));this.#l=a.map((h,y)=>{let S=Math.max(...i.map(_=>Oe(n(_,y)).length),4);
return Math.round(Math.min(rr,Math.max(56,h,S*7.3+26)))});let l=r?64:12,c=this.#l.at(-1)??0,d=this.#l.reduce((h,y)=>h+y,l)-c,u=Math.min(c,Math.max(Ul,a.at(-1)??
0)),p=d+u<=this.element.clientWidth?u:c,f=this.#c.at(-1)?`${c}px`:"1fr",m=this.#l.slice(0,-1).map(h=>`${h}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...m,`minmax(${p}px, ${f})`].join(" ")),this.element.style.setProperty("--least",`${d+p}px`),this.#p()}#p(){let t=this.options.columns.map((n,r)=>{let s=document.
createElement("div");s.setAttribute("role","columnheader"),s.className=this.#c[r]?"num":"";let i=document.createElement(this.options.sortable?"button":"span");return i instanceof
HTMLButtonElement&&(i.tabIndex=-1),i.textContent=n,i.title=n,i.dataset.column=String(r),s.append(i),r===this.#s&&(s.setAttribute("aria-sort",this.#n?"descending":
"ascending"),i.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),s});this.#o.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:r,mark:s,link:i,numbered:a=!0}=this.options,l=this.rowAt(t),c=document.createElement("div");c.className=`grid-row ${s?.(l,-1)??""}`,c.setAttribute("role",
"row"),c.setAttribute("aria-rowindex",String(t+2)),c.style.top=`${t*Qe}px`;let d=document.createElement("span");d.className="grid-number",a&&(d.textContent=T(t+
1)),c.append(d);for(let u=0;u<n.length;u++){let p=r(l,u),f=document.createElement("span"),m=t===this.#t[0]&&u===this.#t[1];f.setAttribute("role","gridcell"),f.className=
`${p===null?"null":this.#c[u]?"num":""} ${s?.(l,u)??""} ${m?"at":""}`,f.dataset.cell=`${t},${u}`,m&&(f.id=`${this.#d}-at`);let h=p===null?void 0:i?.(l,u);if(h){
let y=document.createElement("a");y.href=h,y.tabIndex=-1,y.textContent=Oe(p),f.append(y)}else f.textContent=Oe(p);c.append(f)}return c}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/Qe)-Js),r=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/Qe)+2*Js);for(let[i,a]of this.#a)!t&&i>=n&&i<r||(a.remove(),
this.#a.delete(i));let s=document.createDocumentFragment();for(let i=n;i<r;i++){if(this.#a.has(i))continue;let a=this.#g(i);this.#a.set(i,a),s.append(a)}this.#i.
append(s),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#b(t){let n=t.target,r=n.closest("[data-cell]")?.dataset.cell,s=n.closest(
"button[data-column]")?.dataset.column;r&&this.select(...r.split(",").map(Number)),s&&this.#y(Number(s))}select(t,n){let r=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#v(),r[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#u(
...r)?.classList.remove("at"),this.#u(...r)?.removeAttribute("id");let s=this.#u(...this.#t);s?.classList.add("at"),s&&(s.id=`${this.#d}-at`)}#u(t,n){return this.#a.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#v(){let[t,n]=this.#t,r=t*Qe,[s,i]=[this.#o.offsetHeight,this.element.clientHeight];r<this.element.scrollTop&&(this.
element.scrollTop=r),r+Qe>this.element.scrollTop+i-s&&(this.element.scrollTop=r+Qe-i+s);let a=this.#l.slice(0,n).reduce((c,d)=>c+d,this.options.numbered===!1?12:
64),l=this.#l[n]??0;a<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:a),a+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
a+l-this.element.clientWidth)}#y(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#f(),this.#p(),this.render(!0)}#f(){let t=this.#s;
if(t<0){this.#r=null;return}let n=a=>a===null?0:ge(a)?1:typeof a=="string"?2:3,r=Array.from({length:this.#e},(a,l)=>this.options.value(l,t)),s=Uint8Array.from(r,
n),i=this.#n?-1:1;this.#r=Int32Array.from({length:this.#e},(a,l)=>l).sort((a,l)=>{let[c,d]=[r[a],r[l]],u=(s[a]??0)-(s[l]??0);return u?u*i:c<d?-i:c>d?i:a-l})}#_(t){
if(t.target!==this.element)return;let[n,r]=this.#t,s=Math.max(1,Math.floor(this.element.clientHeight/Qe)-2),i=t.ctrlKey||t.metaKey,a=this.#e-1,c={ArrowUp:[i?0:n-
1,r],ArrowDown:[i?a:n+1,r],ArrowLeft:[n,r-1],ArrowRight:[n,r+1],PageUp:[n-s,r],PageDown:[n+s,r],Home:[0,r],End:[a,r]}[t.key],d=this.rowAt(n);if(c)this.select(...c);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(d,r);else if(t.key==="Delete")this.options.clear?.(d,r);else if(i&&t.key==="c"&&!getSelection()?.toString())
V(ie(this.options.value(d,r)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let r=this.#r?this.#r.indexOf(t):t;return this.#u(
r,n)?.getBoundingClientRect()}};function ro(e){let t=O(null),n=O(null);return ke(()=>{let r=new oo(e.options);return n.current=r,t.current?.replaceChildren(r.element),r.setRowCount(e.rows),e.grid?.(
r),()=>{r.destroy(),e.grid?.(null)}},[e.source]),ke(()=>n.current?.setRowCount(e.rows),[e.rows]),ke(()=>n.current?.render(!0),[e.version]),o("div",{class:"resul\
t-body",ref:t})}var Wl=/^(\d{4}-\d\d)(?:-(\d\d)(?:[ T](\d\d)(?::(\d\d(?::\d\d(?:\.\d+)?)?))? ?(Z|[+-]\d\d:\d\d)?)?)?$/,Kl=e=>e>=1e9&&e<4e9;function sr(e){if(ge(e))return[Number(
e),Number(e)/1e3].find(Kl)??NaN;let t=typeof e=="string"&&Wl.exec(e);if(!t)return NaN;let[,n,r="01",s="00",i="00",a="Z"]=t;return Date.parse(`${n}-${r}T${s}:${i}${a}`)/
1e3}function Qs(e,t,n){let r=[];for(let s of e){let[i,a]=[s[t]??null,s[n]??null];if(i===null)continue;let l=sr(i);if(Number.isNaN(l))return null;r.push({time:l,
value:ge(a)&&Number.isFinite(Number(a))?Number(a):null})}return r.sort((s,i)=>s.time-i.time),r[0]?.time===r.at(-1)?.time?null:[r.map(s=>s.time),r.map(s=>s.value)]}var ir=40,Vl=100;function Ys({result:e}){let{columns:t,rows:n,count:r}=e,[s,i]=v(null),[a,l]=v(null),c=t.map((_,g)=>n.slice(0,Vl).map(C=>C[g]??null).filter(C=>C!==
null)),d=c.map(_=>n.length>0&&_.every(ge)),u=c.map(_=>_.length>0&&_.every(g=>!Number.isNaN(sr(g)))),p=d.findLastIndex((_,g)=>_&&!u[g]),f=s??(p>=0?p:d.lastIndexOf(
!0)),m=u.findIndex((_,g)=>_&&g!==f),h=a??(m>=0?m:Math.max(0,d.indexOf(!1))),y=pe(()=>h===f?null:Qs(n,h,f),[n,r,h,f]);if(f<0)return o("div",{class:"result-body e\
mpty",children:"A chart requires a numeric column."});let S=(_,g,C,b)=>o("label",{class:"pick",children:[_," ",o("select",{value:g,onChange:xe=>C(Number(xe.currentTarget.
value)),children:t.map((xe,St)=>b(St)&&o("option",{value:St,children:xe}))})]});return o("div",{class:"result-body result-chart",tabIndex:0,role:"group","aria-l\
abel":"Chart",children:[o("p",{children:[S("Values",f,i,_=>d[_]===!0)," ",S("Labels",h,l,()=>!0),y&&o("span",{class:"soft",children:[" ","Showing ",E(y[0].length,
"row"),". Drag to zoom, and double-click to reset."]}),!y&&n.length>ir&&o("span",{class:"soft",children:[" Showing the first ",ir," rows."]})]}),y?o(jl,{name:t[f]??
"",series:y}):o(zl,{rows:n.slice(0,ir),labels:h,values:f})]})}function jl({name:e,series:t}){let n=O(null),[r,s]=v(null),[i,a]=v("");return $(()=>{import("./plot.js").
then(s,()=>a("Could not load the chart. Reload the page."))},[]),$(()=>n.current?r?.mountPlot(n.current,e,t):void 0,[r,e,t]),i?o("p",{role:"alert",children:i}):
o("div",{class:"plot",ref:n,role:"img","aria-label":`${e} over time`})}function zl({rows:e,labels:t,values:n}){let r=e.map(l=>Number(l[n])).map(l=>Number.isFinite(
l)?l:0),s=Math.min(0,...r),i=l=>`${l/(Math.max(0,...r)-s||1)*55}%`,a=(l=0)=>({marginLeft:i(Math.min(0,l)-s),width:i(Math.abs(l))});return o("div",{class:"bars",
children:e.map((l,c)=>o("div",{children:[o("span",{title:Oe(l[t]??null),children:Oe(l[t]??null)}),o("i",{class:Number(l[n])<0?"negative":"",style:a(r[c])}),o("b",
{children:Oe(l[n]??null)})]}))})}var Ut=x([]),be=B(()=>Ut.value.some(({value:e})=>e.status==="running"));async function ue(e,t){let n=x({title:e,status:"running",text:"Starting\u2026"});Ut.value=
[...Ut.value.filter(({value:r})=>r.status==="running"||r.title!==e),n];try{let r=await t(s=>n.value={title:e,status:"running",...s});n.value={title:e,status:"su\
cceeded",text:r}}catch(r){n.value={title:e,status:"failed",text:r.message}}}function Xs(){return Ut.value.map(e=>{let{title:t,status:n,text:r,fraction:s,cancel:i}=e.
value,a=()=>Ut.value=Ut.value.filter(l=>l!==e);return o("div",{class:`banner operation ${n}`,role:n==="failed"?"alert":"status",children:[o("p",{children:[o("b",
{children:[t,":"]})," ",o("span",{children:r})]}),s!==void 0&&o("progress",{value:s,"aria-label":t}),i&&o("button",{onClick:i,children:"Cancel"}),n!=="running"&&
o("button",{onClick:a,children:"Dismiss"})]})})}var Gl=1048576,Jl=32767,Ql=999999999999999,Yl=e=>e.replace(/(?![\t\n])[\p{Cc}\ufffe\uffff]|_(?=x[\da-f]{4}_)/giu,t=>`_x${t.charCodeAt(0).toString(16).padStart(4,
"0")}_`).replace(/[&<>]/g,t=>`&#${t.charCodeAt(0)};`);function Xl(e){if(e===null)return"<c/>";let t=ie(e),n=/^-?\d+$/.test(t)&&Math.abs(Number(t))>Ql;if(ge(e)&&
Number.isFinite(Number(e))&&!n)return`<c><v>${t}</v></c>`;if(t.length>Jl)throw new Error("A value exceeds the 32,767 characters of a spreadsheet's cell. Downloa\
d CSV or JSON instead.");return`<c t="inlineStr"><is><t xml:space="preserve">${Yl(t)}</t></is></c>`}function ar(e,t){if(t>=Gl)throw new Error("A spreadsheet has\
 at most 1,048,576 rows. Download CSV or JSON instead.");return`<row>${e.map(Xl).join("")}</row>`}var Zs=e=>`"${e.replaceAll('"','""')}"`,ei=e=>/^\s|\s$|[",;|\t\r\n]/.test(e)?Zs(e):e,Zl=/^(|NA|#?N\/A|n\/a|NULL|null|None|NaN|nan|\\N|\\x[\da-fA-F]*|[-+]?\d+([.\u00a0\u202f]\d{3})+|-?((0|[1-9]\d*)(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/,
ec=/int|real|double|float|decimal|num|bool/i;function tc(e,t=""){return e===null?"":e instanceof Uint8Array?`\\x${dn(e)}`:typeof e!="string"?String(e):Zl.test(e)||
ec.test(t)?Zs(e):ei(e)}var ti=e=>e.replace(/[\\`*[\]<>&~|]|(?<![^\W_])_|_(?![^\W_])/g,"\\$&");function nc(e){return e instanceof Uint8Array?`{"$blob":"${dn(e)}"\
}`:e===null||typeof e=="string"?JSON.stringify(e):String(e)}var ni={csv:e=>`${e.map(ei).join()}\r
`,xlsx:e=>ar(e,0),json:()=>`[
`,markdown:e=>`| ${e.map(ti).join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function oi(e,t,n,r,s){return e==="csv"&&r.every(i=>i===null)?`${r.map(()=>"\\N").join()}\r
`:e==="csv"?`${r.map((i,a)=>tc(i,n[a])).join()}\r
`:e==="xlsx"?ar(r,s+1):e==="markdown"?`| ${r.map(i=>ti(Oe(i))).join(" | ")} |
`:`${s===0?"":`,
`}{${r.map((i,a)=>`${JSON.stringify(t[a])}:${nc(i)}`).join()}}`}var ri=e=>e==="json"?`
]
`:"";function si(e){let t=[];for(let n of e){let r=n;for(let s=1;t.includes(r)||r!==n&&e.includes(r);s++)r=`${n}:${s}`;t.push(r)}return t}function ii(e,t,n,r=[]){
let s=si(t);return ni[e](t)+n.map((i,a)=>oi(e,s,r,i,a)).join("")+ri(e)}function so(e,t){let n=`result.${e}`;return ue(`Download ${n}`,async r=>{let s=new AbortController,
i=[],a=0,l=({columns:c,types:d},u)=>{let p=si(c);return i.length===0&&i.push(ni[e](c)),i.push(u.map(f=>oi(e,p,d,f,a++)).join("")),r({text:`${E(a,"row")}\u2026`,
cancel:()=>s.abort(new Error("Canceled."))}),!0};if(t.state==="truncated"){let c=`/db/query?${ct}&level=${t.level}`,d=await ce(c,[t.statement],(p,f,m)=>l(f,m),{
signal:s.signal}).catch(p=>{throw s.abort(),p}),u=d.error??d.results[0]?.error;if(u)throw new Error(u)}return i.length===0&&l(t,t.state==="truncated"?[]:t.rows),
qt(e==="xlsx"?[await(await import("./workbook.js")).packWorkbook(i)]:[...i,ri(e)],n),`${E(a,"row")} saved.`})}var oc=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*io(e){for(let t of e.matchAll(oc)){let n=t[0],[r,s]=[t.index,t.index+n.length],i=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(i!==void 0?yield{kind:"wo\
rd",text:`"${i}`,from:r,to:s}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:r,to:s}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:r,to:s}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:r,to:s})}}var rc=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),sc=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),ve=e=>rc.has(e.verb);function pt(e){let t=[],n=[],r=0,s=()=>{let[i,a,l]=[n[0],n.at(-1),t.at(-1)];if(!i||!a)return;let c=(l?.
line??1)+e.slice(l?.from,i.from).split(`
`).length-1,d=e.slice(r,i.from).lastIndexOf(`
`),u=d>=0?r+d+1:Math.max(i.from,r+1);t.push({sql:e.slice(i.from,a.to),from:i.from,to:a.to,cursorFrom:u,line:c,...cc(n)}),n=[]};for(let i of io(e))i.kind!=="end"||
ic(n)?n.push(i):(s(),r=i.to);return s(),t}function ic(e){let t=e.slice(0,4).map(s=>s.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}var ac=32766;function lc(e){let t=[];for(let{kind:n,text:r}of e){
if(n!=="parameter")continue;let s=r==="?"?t.length+1:Number(/^\?(\d+)/.exec(r)?.[1]);s>=1&&s<=ac?t[s-1]??=`?${s}`:Number.isNaN(s)&&!t.includes(r)&&t.push(r)}return Array.
from(t,n=>n??"")}function cc(e){return{verb:uc(e),parameters:lc(e),words:new Set(e.filter(t=>t.kind==="word").map(t=>t.text.replace(/^"/,"").toLowerCase()))}}function uc(e){
let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let[r,s]of e.entries())if(s.kind==="open"&&n++,s.kind==="close"&&n--,n===0&&e[r-1]?.kind===
"close"&&sc.has(s.text.toUpperCase()))return s.text.toUpperCase();return t}function ai(e){if(e.verb!=="DROP")return;let t=[...io(e.sql)],n=(s,i)=>t[s]?.text.toUpperCase()===
i,r=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&r?e.sql.slice(r.from):void 0}function li(e){if(e.verb!=="UPDATE"&&e.verb!=="DELETE")return!1;let t=0;for(let n of io(
e.sql))if(n.kind==="open"&&t++,n.kind==="close"&&t--,t===0&&n.kind==="word"&&n.text.toUpperCase()==="WHERE")return!1;return!0}var dc=80,mc=24;function ci(e){if(e.
length<=dc)return e;let t=0,n,r="";for(let s of io(e)){s.kind==="open"&&t++,s.kind==="close"&&t--,s.kind==="end"&&(n=void 0);let i=t===0?s.text.toUpperCase():"";
if((i==="SELECT"||i==="DISTINCT"&&r==="SELECT")&&(n=s.to),i==="FROM"&&r!=="DISTINCT"&&n!==void 0)return s.from-n>mc?`${e.slice(0,n)} \u2026 ${e.slice(s.from)}`:
e;r=i}return e}var ui=(e,t)=>e.findLast(n=>n.cursorFrom<=t)??e[0];var K=x(null),Ht=class extends Error{message="The outcome of the commit is unknown. Repeat the commit to find out."},Bt="new",ao=e=>["COMMIT","END","ROLLBACK"].
includes(e.verb)&&!e.words.has("to"),di=e=>["COMMIT","END","RELEASE"].includes(e.verb);function mi(){if(K.value?.status!=="open")return;let e={"x-quorlite-trans\
action":K.value.token};G("/db/transaction/rollback",{method:"POST",headers:e,keepalive:!0}).catch(()=>{}),K.value={status:"failed"}}addEventListener("pagehide",
mi);async function pc(e){let t=await ce("/db/request",[mt()],()=>!0,{signal:e,headers:{"x-quorlite-session":"new"}}),n=t.error??t.results[0]?.error;if(n||!t.session)
throw new Error(n??"The node did not start a session.");return t.session}function pi(){K.value||(Bt="new")}async function lr(e,t,n,r,s){let i=K.value;if(i?.status===
"unknown"&&!di(e))throw new Error(`Skipped. ${new Ht().message}`);if(i?.status==="failed"&&(Bt="new"),i?.status==="failed"&&e.verb!=="BEGIN"){if(!ao(e))throw new Error(
"Skipped because the transaction has failed. Roll it back and start a new one.");if(K.value=null,e.verb==="ROLLBACK")return{results:[{}],servedBy:null,index:0,isTruncated:!1};
throw new Error("could not commit: the transaction has already failed")}let a=i&&"token"in i?i.token:void 0,l=!a&&["BEGIN","SAVEPOINT"].includes(e.verb);try{Bt===
"new"&&!Le()&&(Bt=await pc(s));let c={"x-quorlite-session":Bt,...a&&{"x-quorlite-transaction":a}},d=await ce(`/db/request${n}`,[t],r,{signal:s,headers:c});if(d.
code==="outcome_unknown"||l&&!d.session)throw new Error(d.error);return d.session&&(Bt=d.session,K.value=d.transaction?{status:"open",token:d.transaction}:l?{status:"\
failed"}:null),d}catch(c){if(c instanceof ee&&c.status===409)K.value=a&&!ao(e)||l?{status:"failed"}:null;else if(l)K.value={status:"failed"};else{if(a&&di(e)&&(it(
c)||i?.status==="unknown"))throw K.value={status:"unknown",token:a,commit:e},new Ht;it(c)&&mi()}throw c}}var fc=1e5,hc=64*1024*1024,fi=1e3,gc=5,hn=x([]),ye=x(null),$e=x(null);function gn({level:e,freshness:t,strict:n}){let r=e==="none"&&t?`&freshness=${encodeURIComponent(
t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${r}&${ct}&timings`}var ft=[];function gt(){hn.value=ft.map(e=>({...e}))}function cr(e,t,n){return{part:e,statement:t,
state:"running",columns:[],types:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,level:n}}function ur(e,t,n){let r=0,s=!1;return(i,a,l)=>{
let c=e[i];if(!c)return!0;c.columns=a.columns,c.types=a.types;let d=n?fc-c.rows.length:1/0;for(let u of l.length>d?l.slice(0,d):l)c.rows.push(u);return r+=l.reduce(
(u,p)=>u+p.reduce((f,m)=>f+(typeof m=="string"||m instanceof Uint8Array?m.length:8),0),0),c.count=c.rows.length,c.seconds=(performance.now()-t)/1e3,s||(s=!0,requestAnimationFrame(
()=>{s=!1,gt()})),!n||l.length<=d&&r<hc}}var hi=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(e),lo=({verb:e,words:t})=>hi(e)||e==="DROP"||e==="ALTE\
R"||e==="PRAGMA"&&t.has("foreign_keys");function dr(e,t,n){let r=(performance.now()-n)/1e3;e.forEach((s,i)=>{let a=t.results[i];s.seconds=r,s.servedBy=t.servedBy,
s.index=t.index,s.columns=a?.columns??s.columns,s.affected=hi(s.part.verb)?a?.rows_affected??0:void 0,s.warning=a?.warning??"",s.lastId=a?.last_insert_id,s.error=
a?.error??t.error??"",s.state=t.isTruncated?"truncated":s.error?"failed":a?"done":"skipped"}),gt()}function co(e,t,n){for(let r of e){let s=t instanceof Ae||t instanceof
Ht;r.state=s?"outcome unknown":"failed",r.error=n.aborted&&!s?"Canceled.":t.message}gt()}async function gi(e,t,n){let r=`/db/query${gn(t)}`;for(let s=1;;s++){let i=performance.
now();try{let a=await(lo(e.part)?Yn:ce)(r,[e.statement],ur([e],i,!0),{signal:n});return $e.value=null,dr([e],a,i)}catch(a){if(!(a instanceof ee&&a.status===503&&
s<gc)||n.aborted)return s>1&&($e.value=null),co([e],a,n);$e.value={text:`${a.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(c=>setTimeout(c,fi))}}}
async function bi(e,t,n,r){let s=performance.now(),i=()=>{ft=e.map(({part:a,statement:l,level:c})=>cr(a,l,c)),mr(a=>bi(ft,t,n,a))};try{let a=e.map(p=>p.statement),
c=`${e.some(p=>ve(p.part)||/\breturning\b/i.test(p.part.sql))?"/db/request":"/db/execute"}${gn(t)}`,d=e.some(p=>lo(p.part))?Yn:ce,u=await Xo(n,p=>d(c,a,ur(e,s,!1),
{signal:r,headers:p}));if(dr(e,u,s),u.code==="reply_not_kept"||u.code==="key_expired")return;if(e.every(p=>!p.error))e.some(p=>Fs(p.part.verb))&&U();else if(e.length>
1){for(let p of e)p.state==="done"&&(p.state="rolled back");gt(),$e.value={text:"All statements were rolled back."}}}catch(a){co(e,a,r),a instanceof Ae?$e.value=
{text:"The node did not confirm the write.",retry:i}:a instanceof ee&&a.status===503&&($e.value={text:"Nothing was written.",retry:i})}}function bc(e){if(e.some(
n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(t).some(n=>ao(n.part))}async function vc(e,t,n){pi();
for(let[r,s]of e.entries()){let i=performance.now(),a=ur([s],i,!1);try{let l=await lr(s.part,s.statement,gn(t),a,n);dr([s],l,i)}catch(l){co([s],l,n)}if(s.error){
for(let l of e.slice(r+1))l.state="skipped";return gt()}}}function vi(e){return mr(async t=>{let n=pt(e)[0],r=n.verb==="ROLLBACK"?"The transaction was rolled ba\
ck.":"The transaction was committed.";try{let s=await lr(n,{sql:e},"",()=>!0,t);r=s.error??s.results[0]?.error??(K.value?"The savepoint was released.":r)}catch(s){
r=s.message}$e.value={text:r},location.hash!=="#query"&&te(r),U()})}var ht=x(null);function uo(){ht.value?.abort(),ht.value=null}async function yi(e){let t=new AbortController,
{signal:n}=t;for(ht.value=t;!n.aborted&&ft[0];){let{part:r,statement:s}=ft[0];try{let i=await G(`/db/subscribe?level=${e.level}`,{method:"POST",headers:{"conten\
t-type":"application/json"},body:ut([s]),signal:n});for await(let a of Kn(i)){let{error:l}=JSON.parse(a);if(l)throw new ee(200,l);let c=cr(r,s,e.level);if(await gi(
c,e,n),n.aborted)return;ft=[c],gt()}}catch(i){if(n.aborted)return;if(i instanceof ee&&i.status!==503)return $e.value={text:`Could not watch this query: ${i.message}`},
uo()}await new Promise(i=>setTimeout(i,fi))}}async function mr(e){uo();let t=new AbortController;ye.value=t,$e.value=null;try{await e(t.signal)}finally{ye.value===
t&&(ye.value=null)}}function _i(e,t){let n=e.map(({part:r,statement:s})=>cr(r,s,t.level));return ft=n,gt(),mr(async r=>{if(K.value||bc(n))return vc(n,t,r);if(n.
some(s=>!ve(s.part)))return bi(n,t,Ne(),r);for(let s of n)r.aborted?co([s],null,r):await gi(s,t,r)})}function wi(e,t,n){if(!ve(e.part))return e.index?`at log in\
dex ${e.index.toLocaleString("en-US")}`:"";let r=e.level==="weak"||e.level==="strong",s=r?n||"the leader":t||"this node";return`read on ${s}${s===n&&(r||at.value)?
", the leader,":""} at level ${e.level}`}var yc=[["rows","Rows"],["chart","Chart"],["plan","Plan"]],_c={skipped:"Skipped because an earlier statement failed.","rolled back":"Rolled back because a later\
 statement failed."},mo=e=>e.error||_c[e.state];function wc(e){return mo(e)?e.state:e.columns.length===0?e.state==="running"?"running":e.affected===void 0?"done":
`${E(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${E(e.count,"row")}`}function xi({settings:e}){let[t,n]=v(0),[r,s]=v("rows"),i=hn.value,a=i[0]?.
rows;$(()=>n(Math.max(0,i.length-1)),[a]);let l=i.findIndex(u=>u.state==="failed");$(()=>{l>=0&&n(l)},[l,a]);let c=O(null);$(()=>{c.current?.children[t]?.scrollIntoView(
{block:"nearest"})},[t,l]);let d=i[t]??i.at(-1);return d?o("section",{class:"result","aria-label":"Results",children:[o("div",{class:"tabs",children:[o("div",{class:"\
tabs statement-tabs",ref:c,children:i.map((u,p)=>o("button",{"aria-pressed":u===d,class:u.error?"failed":"",onClick:()=>n(p),children:["Line ",u.part.line," ",o(
"span",{children:wc(u)})]}))}),ve(d.part)&&i.length===1&&!K.value&&(d.state==="done"||ht.value)&&o("button",{"aria-pressed":ht.value!==null,title:"Refresh the r\
esult whenever it changes",onClick:()=>ht.value?uo():void yi(e),children:"Watch"}),ve(d.part)&&yc.map(([u,p])=>o("button",{"aria-pressed":r===u,onClick:()=>s(u),
children:p}))]}),o(xc,{}),o(Sc,{result:d,view:ve(d.part)?r:"rows"}),o(kc,{result:d,settings:e})]}):o("div",{class:"result empty soft delayed",children:ye.value?
"Running\u2026":"Run a statement to see its results here."})}function xc(){let e=$e.value;return e&&o("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&
o("button",{onClick:e.retry,children:"Retry"})]})}function Sc({result:e,view:t}){if(mo(e)&&t!=="plan")return o("div",{class:"result-body",children:o("p",{class:"\
error",role:"alert",children:mo(e)})});if(t==="plan")return o(fr,{statement:e.statement});if(e.columns.length===0){let r=e.affected===void 0?"Done.":`${E(e.affected,
"row")} changed${e.index?` at log index ${T(e.index)}`:""}.`,s=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return o("div",{class:"result\
-body empty",children:[o("p",{children:e.state==="running"?"Running\u2026":r+s}),e.warning&&o("p",{class:"warning",role:"status",children:e.warning})]})}if(t===
"chart")return o(Ys,{result:e},e.columns.join());let n={columns:e.columns,value:(r,s)=>e.rows[r]?.[s]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(r,s)=>Ge.
value=ie(e.rows[r]?.[s]??null)};return o(ro,{source:e.rows,rows:e.count,options:n})}function pr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.
test(e)?"full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":
""}function fr({statement:e}){let[t,n]=v(null);$(()=>{n(null);let s={...e,sql:`EXPLAIN QUERY PLAN ${e.sql}`};De([s],"&level=none").then(([i])=>{let a=new Map([[
0,-1]]),l=(i?.rows??[]).map(([c,d,,u])=>{let p=(a.get(d)??-1)+1;return a.set(c,p),{depth:p,text:String(u)}});n(l)},i=>n(i.message))},[e]);let r=pe(()=>Array.isArray(
t)&&t.some(s=>pr(s)==="full table scan"),[t]);return t===null?o("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?o("d\
iv",{class:"result-body",children:o("p",{class:"error",role:"alert",children:t})}):o("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[
o("ol",{class:"plan",children:t.map(s=>o("li",{class:pr(s)==="full table scan"?"warn":"",style:{marginLeft:`${s.depth*24}px`},children:[o("code",{children:s.text}),
o("span",{children:pr(s)})]}))}),t.length===0&&o("p",{class:"hint",children:"This statement does not search or scan any table."}),r&&o("p",{class:"hint",children:"\
SCAN reads every row of the table. An index on the columns in the WHERE clause may avoid this."})]})}function kc({result:e,settings:t}){let{columns:n,rows:r,state:s}=e,
i=ve(e.part)?`/db/query${gn(t)}`:"/db/request",a={type:"application/json",body:ut(lo(e.part)?[mt(),e.statement]:[e.statement])},l=c=>()=>V(ii(c,n,r,e.types),`${E(
r.length,"row")} copied.`);return o("div",{class:"foot",children:[o("span",{role:"status",children:[s==="running"&&"Running\u2026 ",n.length>0&&`${s==="truncate\
d"?"First ":""}${E(e.count,"row")} in `,Pt(e.seconds)]}),o("span",{children:mo(e)?"":wi(e,P.value,Q.value)}),s==="truncated"&&o("span",{children:"Result truncat\
ed. Use Download to get all rows."}),o("span",{class:"grow"}),n.length>0&&(s==="done"||s==="truncated")&&o(w,{children:[o(Ee,{label:"Copy these rows",actions:()=>[
{name:"Copy as CSV",run:l("csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),o(Ee,{label:"Download\
 all rows",actions:()=>[{name:"Download for a spreadsheet (.xlsx)",run:()=>{so("xlsx",e)}},{name:"Download CSV",run:()=>{so("csv",e)}},{name:"Download JSON",run:()=>{
so("json",e)}}],children:"Download\u2026"})]}),o("button",{onClick:()=>V(Vn(i,a),"Copied as a curl command."),children:"Copy as curl"})]})}function Si(e,t){let n=e.filter(li),r=n.length>0?[Tc(n)]:[],s=[...new Set(e.flatMap(l=>ai(l)??[]))];if(s.length>0){let l=s.length===1?"table":"tables";return{title:`\
Drop ${l} ${Te(s)}?`,lines:[`All rows in the ${l} will be deleted on every node.`,...t,...r,"After the change is committed, you can undo it only by restoring a \
backup."],confirmLabel:`Drop ${l}`}}if(n.length===0)return;let i=new Set(n.map(l=>l.verb)),a=i.size>1?"Change":i.has("DELETE")?"Delete":"Update";return{title:`${a}\
 all rows?`,lines:[...r,"After the change is committed, you need a backup or the log archive to undo it."],confirmLabel:`${a} all rows`}}function Tc(e){let[t]=e;
return t&&e.length===1?`The ${t.verb} on line ${t.line} has no WHERE clause, so it applies to every row of its table.`:`${e.length} statements, starting on line\
 ${t?.line}, have no WHERE clause, so they apply to every row.`}var Cc=1e3,_e=x(eo("query.text","")),po=x({from:0,to:0}),Ft=x({}),Ye=x({level:"weak",freshness:"",strict:!1,...eo("query.settings",{})}),Re=null,fo=-1/0;function vt(e){
Je.value.includes(_e.value.trim())||tr(_e.value),_e.value=e,Re?.setText(e),Re?.focus(),location.hash="query"}var bt=B(()=>{let e=pt(_e.value);return e.filter(n=>n.
parameters.some(r=>r.startsWith("?"))).length>1?e.map((n,r)=>nr(n,`statement ${r+1}`)):e}),Wt=B(()=>{let{from:e,to:t}=po.value;if(e===t)return[ui(bt.value,e)??[]].
flat();let n=_e.value.slice(0,e).split(`
`).length-1,r=new Map(bt.value.map(s=>[s.from,s]));return pt(_e.value.slice(e,t)).map((s,i)=>{let a=r.get(e+s.from);return a?.sql===s.sql?a:nr({...s,line:s.line+
n},`selection ${i+1}`)})});function Kt(e){if(Re?.closeCompletion(),e.length===0||D.value||ye.value)return!0;let t=e.flatMap(r=>r.parameters).find(r=>r&&!Ft.value[r]);
if(t)return te(`Enter a value for ${t}. For an empty string, enter ''.`,"alert"),!0;let n=Si(e,Zn());return n?j.value={...n,kind:"danger",run:async()=>ki(e)}:ki(
e),!0}function ki(e){if(!e.every(ve)){let n=performance.now()-fo<Cc;if(fo=performance.now(),n){te("This write has just run. To repeat it, wait for a second.");return}}
Re?.markErrorLine(0),tr(_e.value);let t=e.map(n=>({part:n,statement:zs(n,Ft.value)}));_i(t,Ye.value).then(()=>Re?.markErrorLine(hn.value.find(n=>n.state==="fail\
ed")?.part.line??0))}function Ec(){let e=_e.value,t=e===""?0:Je.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Je.value[t];return n===void 0||e!==""&&po.value.from!==e.length?!1:(Re?.setText(n),!0)}function $c(){let e=O(null),[t,n]=v("");$(()=>{let s=!1;
return import("./editor.js").then(({mountEditor:i})=>{s||!e.current||(Re=i(e.current,{text:_e.value,onChange:(a,{from:l,to:c})=>{a!==_e.value&&pn("query.text",a),
_e.value=a,po.value={from:l,to:c},fo=-1/0},keys:{"Mod-Enter":()=>Kt(Wt.value),"Mod-Shift-Enter":()=>Kt(bt.value),ArrowUp:Ec}}),po.value={from:0,to:0},pn("query.\
text",_e.value),r(),Re.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{s=!0,Re?.destroy(),Re=null}},[]);let r=()=>Re?.setSchema(Object.fromEntries(
(I.value?.tables??[]).map(s=>[s.name,s.columns.map(({name:i,type:a})=>({label:i,detail:a}))])));return $(r,[I.value]),o("div",{class:"editor",ref:e,children:t})}
function Rc(){let e=I.value?.tables??[],t=new Set(bt.value.flatMap(r=>[...r.words])),n=e.filter(r=>t.has(r.name.toLowerCase()));return e.length===0?o("p",{class:"\
soft delayed",children:I.value?"No tables yet.":k("query")?Ot.value||"Loading\u2026":"Listing tables requires the query permission."}):o(w,{children:(n.length?n:
e).map(r=>o(w,{children:[o("h2",{children:o("a",{href:`#data/${encodeURIComponent(r.name)}`,children:o(Z,{name:r.name})})}),n.length>0&&o("ul",{children:r.columns.
map(s=>o("li",{children:[s.name,o("span",{children:[s.type,s.key>0&&", key"]})]}))})]}))})}function Pc(){return Je.value.length===0?o("p",{class:"soft",children:"\
Queries that you run appear here. The history is stored in this browser."}):o(w,{children:[o("ul",{class:"history",children:Je.value.map(e=>o("li",{children:o("\
button",{title:e.slice(0,1e3),onClick:()=>vt(e),children:e.slice(0,200).replace(/\s+/g," ")})}))}),o("button",{class:"plain",onClick:()=>er([]),children:"Clear"})]})}
var bn=x([]);async function Ci(e){if(D.value||!k("leader-ops"))return;let t={signal:e&&Lt(e)};bn.value=(await re("/quorlite/queries?cluster&timeout=2s",t)).queries}
function Lc(){if(!k("leader-ops"))return o("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(bn.value.length===0)return o(
"p",{class:"soft",children:"No queries are running."});let e=(t,n)=>G(`/quorlite/queries?${new URLSearchParams({node:t,id:String(n)})}`,{method:"DELETE"}).then(
()=>Ci()).catch(r=>te(r.message,"alert"));return o("ul",{class:"reads",children:bn.value.map(({node:t,id:n,sql:r,age:s,client:i})=>o("li",{children:[o("code",{title:r,
children:r.replace(/\s+/g," ").slice(0,60)}),o("span",{children:[F(s)," on ",t,", ",i??"another node"," ",o("button",{onClick:()=>e(t,n),children:"Cancel"})]})]}))})}
var Ti={Tables:Rc,History:Pc,Running:Lc};function Mc(){let[e,t]=v("Tables");$(()=>Ve(3e3,Ci),[]);let n=Ti[e];return o("aside",{class:"sidebar","aria-label":"Que\
ry tools",children:[o("div",{class:"tabs",children:Object.keys(Ti).map(r=>o("button",{"aria-pressed":e===r,onClick:()=>t(r),children:[r," ",r==="Running"&&bn.value.
length>0&&o("em",{children:bn.value.length})]}))}),o("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:o(n,{})})]})}function Ac(e){e.key!==
"Enter"||e.ctrlKey||e.metaKey||(e.preventDefault(),Kt(Wt.value))}function Nc(){let e=[...new Set([...bt.value,...Wt.value].flatMap(t=>t.parameters))].filter(Boolean);
return o(w,{children:e.map(t=>o("label",{class:"parameter",children:[o("code",{children:t}),o("input",{value:Ft.value[t]??"",size:12,"aria-label":`Value of ${t}`,
autocomplete:"off",spellcheck:!1,onInput:n=>{Ft.value={...Ft.value,[t]:n.currentTarget.value},fo=-1/0},onKeyDown:Ac}),o("span",{class:"faint",children:js(Ft.value[t]??
"")})]}))})}function Dc(){let e=Ye.value,t=n=>{Ye.value={...e,...n},pn("query.settings",Ye.value)};return o(w,{children:[e.level==="none"&&o(w,{children:[o("lab\
el",{class:"pick",children:["Freshness"," ",o("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.currentTarget.value})})]}),o("label",
{class:"pick",children:[o("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.checked})})," ","strict"]})]}),o(
"label",{class:"pick",children:["Read consistency"," ",o("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:Us.map(n=>o("option",{children:n}))})]})]})}
function Oc(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),Kt(e.shiftKey?bt.value:Wt.value))}function Ei(){$(()=>{U()},[]);
let e=bt.value,[t]=Wt.value,n=ze.value&&t!==void 0&&!ve(t),r=k("execute");return o("section",{class:"page query",onKeyDown:Oc,children:[o("h1",{class:"sr-only",
children:"Query"}),o("div",{class:"write-area",children:[o($c,{}),o(Mc,{})]}),o("div",{class:"run",children:[ye.value?o("button",{class:"main",onClick:s=>s.detail<
2&&ye.value?.abort(),children:"Stop"}):o("button",{class:"main",disabled:!t||n||D.value!==null,onClick:()=>Kt(Wt.value),children:["Run ",o("kbd",{children:"Ctrl\
 \u21B5"})]}),e.length>1&&o("button",{class:"plain",disabled:ye.value!==null||ze.value||D.value!==null,onClick:()=>Kt(e),children:"Run all"}),o(Nc,{}),n&&!zn("n\
o_leader")&&o("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),ze.value&&!n&&Ye.value.level!=="none"&&o("button",{onClick:()=>Ye.
value={...Ye.value,level:"none"},children:"Switch to level none to read without a leader"}),!r&&o("span",{class:"soft",children:[J.value?.user?`${J.value.user} \
has`:"You have"," read-only access."]}),o("span",{class:"grow"}),o(Xn,{disabled:K.value!==null}),o(Dc,{})]}),o(xi,{settings:Ye.value})]})}var br="/quorlite/statements",$i="Statement statistics",hr=e=>e>0&&e<.001?`${Math.round(e*1e6)} \xB5s`:Pt(e),gr=[{field:"calls",label:"Calls",format:T},{field:"\
total_time",label:"Total time",format:hr},{field:"mean_time",label:"Mean",format:hr},{field:"max_time",label:"Max",format:hr},{field:"rows",label:"Rows",format:T},
{field:"errors",label:"Errors",format:T},{field:"full_scans",label:"Full scans",format:T}];function Ic(e){j.value={title:"Reset the statement statistics?",lines:[
"Every node discards its statistics and starts counting again.","Your data is not affected."],request:{method:"DELETE",path:br},confirmLabel:"Reset",kind:"main",
run:async()=>{let{nodes:t}=await re(`${br}?${un}`,{method:"DELETE"});e();let n=t.filter(r=>r.error).map(r=>r.id);if(n.length>0)throw new Error(`${Te(n)} did not\
 respond. The statistics of the other nodes were reset.`)}}}function qc({statement:{sql:e,has_plan:t}}){let n=pe(()=>({sql:e,values:pt(e)[0]?.parameters.map(()=>null)??
[]}),[e]);return o("div",{class:"details",children:[t?k("query")?o(fr,{statement:n}):o("p",{class:"soft",children:"Viewing the query plan requires the query per\
mission."}):o("p",{class:"soft",children:"No query plan is available for this statement."}),o("p",{class:"command",children:[t&&o("button",{class:"plain",onClick:()=>vt(
e),children:"Open in editor"}),o("button",{class:"plain",onClick:()=>V(e),children:"Copy"})]})]})}function Uc({statements:e,sort:t,onSort:n}){let[r,s]=v("");return o(
"div",{class:"scroll",children:o("table",{class:"statements","aria-label":"Statements",children:[o("thead",{children:o("tr",{children:[o("th",{children:"Stateme\
nt"}),gr.map(({field:i,label:a})=>o("th",{class:"num","aria-sort":i===t?"descending":void 0,children:o("button",{onClick:()=>n(i),children:a})}))]})}),o("tbody",
{children:e.map(i=>o(w,{children:[o("tr",{children:[o("td",{children:o("button",{class:"sql","aria-expanded":i.id===r,onClick:()=>s(i.id===r?"":i.id),children:o(
"code",{children:i.id===r?i.sql:ci(i.sql)})})}),gr.map(({field:a,label:l,format:c})=>o("td",{class:`num ${i[a]===0?"faint":a}`,"data-label":l,children:[c(i[a]),
a==="max_time"&&i.max_time_at&&o("time",{children:A(i.max_time_at)})]}))]}),i.id===r&&o("tr",{class:"expanded",children:o("td",{colSpan:1+gr.length,children:o(qc,
{statement:i})})})]},i.id))})]})})}function Bc(){let[e,t]=v("total_time"),[n,r]=v(""),s=At(`${br}?${un}&sort=${e}${n&&`&node=${encodeURIComponent(n)}`}`),{data:i}=s;
return o("section",{class:"page activity",children:[o("div",{class:"headline",children:o("div",{children:[o("h1",{children:$i}),o("p",{children:"Totals since ea\
ch node started or was reset. Values are omitted. Select a statement to see its query plan."})]})}),o("div",{class:"toolbar",children:[N.value.length>1&&o("labe\
l",{class:"pick",children:["Node"," ",o("select",{value:n,onChange:a=>r(a.currentTarget.value),children:[o("option",{value:"",children:"All nodes"}),N.value.map(
({id:a})=>o("option",{value:a,children:a}))]})]}),o("span",{class:"grow"}),o("button",{class:"plain",onClick:s.reload,children:"Refresh"}),o("button",{class:"pl\
ain",onClick:()=>Ic(s.reload),children:"Reset\u2026"})]}),o(Jn,{activity:s}),!i&&!s.error&&o("p",{class:"note delayed",children:"Loading\u2026"}),i?.count===0&&
o("p",{class:"note",children:"No statements have run yet."}),i&&i.count>0&&o(w,{children:[o(Uc,{statements:i.statements,sort:e,onSort:t}),o("p",{class:"note",children:[
i.count>i.statements.length&&`The top ${i.statements.length} of `,E(i.count,"statement"),".",i.evictions>0&&" Statements with a low total time were removed to m\
ake room for others."]})]})]})}function Ri(){return k("leader-ops")?o(Bc,{}):o(Nt,{title:$i,permission:"leader-ops"})}var Hc=5e3,Pi=x(null);async function vr(){try{Pi.value=(await G("/version")).headers.get("x-quorlite-cluster-name")}catch{setTimeout(vr,Hc)}}function Li(){return o(
"span",{class:"cluster-name",children:Pi.value??"Quorlite"})}var yr=1e3,Mi=["zero","one","two","three","four"],vn=e=>e.voter||e.catching_up===!0;function ho(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[...e.
matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,r,s])=>n+Number(r)*(t[s??""]??0),0)}var Fc={send_database:"Transfer to",receive_database:"Transfer from",backup:"\
Backup",dump:"SQL dump",restore:"Restore"};function Ai(e){let t=[Fc[e.kind]??e.kind,e.peer].filter(Boolean).join(" "),n=e.total_bytes?`${W(e.done_bytes)} of ${W(
e.total_bytes)}`:e.done_bytes>0&&W(e.done_bytes),r=e.seconds_left&&`about ${F(e.seconds_left)} left`;return`${t}: ${[e.phase,n,r].filter(Boolean).join(", ")}.`}
function Ni(e){return Kc(e)??jc(e)??Vc(e)??Wc(e)??Gc(e)}function Wc({problems:e,members:t}){let n=_r(e);return!n||t.every(r=>r.reachable)?n:{...n,faultTolerance:zc(
t)}}function Kc({offlineSince:e,localId:t}){if(e===null)return;let n=`The node has not responded since ${A(e)}, so the data on this page is stale. Retrying\u2026`;
return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function Vc({problems:e,localId:t}){let n=e.find(({name:r,
node:s})=>r==="node_removed"&&s===t);if(n)return{...Di([n]),title:`${t} was removed from the cluster.`,showOtherConsoles:!0}}function jc({isStatusDenied:e}){return e?
{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function _r(e){let t=[];for(let s of e){let i=t.find(([
{name:a,remedy:l}])=>a===s.name&&l===s.remedy);i?i.push(s):t.push([s])}let[n,...r]=t.map(Di);return n&&{...n,otherProblems:r}}function Di(e){let[{name:t,severity:n,
summary:r,description:s,remedy:i}]=e,a=Te([...new Set(e.map(d=>d.node))].sort()),c=e.every(d=>d.description===s)?s:e.map(d=>`${d.description} (${d.node})`).join(
"; ");return{level:n==="critical"?"critical":"warn",title:`${a}: ${r}.`,text:`Details: ${c}. Remedy: ${i}.`,page:/^(backup|archive)_/.test(t)?"backup":/^(write_lock_held|long_write|read_stuck)$/.
test(t)?"query":"cluster"}}function Oi(e){let t=Math.floor((e.filter(n=>n.voter).length-1)/2);return t<=0?"If any voter fails, writes will stop.":`The cluster c\
an tolerate ${Mi[t]??t} voter ${t===1?"failure":"failures"}.`}function zc(e){let t=e.filter(i=>i.voter),n=t.filter(i=>i.reachable&&!i.quarantine&&!i.blocked_index).
length;if(n===t.length)return Oi(e);let r=`${n} of ${t.length} voters ${n===1?"is":"are"} available`,s=n-(Math.floor(t.length/2)+1);return s<0?`${r}, which is n\
ot a quorum.`:s===0?`${r}. If another voter fails, writes will stop.`:`${r}. The cluster can tolerate ${Mi[s]??s} more ${s===1?"failure":"failures"}.`}function Gc(e){
let{members:t,leader:n}=e;if(!n)return{level:"",title:"Loading\u2026",text:""};let r=t.filter(vn),i=t.filter(l=>l.catching_up||(e.lagOf(l)??0)>yr).map(l=>{let c=e.
catchUpSeconds(l.id);return`${l.id} is catching up${c?`, about ${F(c)} left`:""}.`});return r.length<=1?{level:"",title:`${n} is the only voter: there is no fau\
lt tolerance.`,text:["Add two more nodes to tolerate one failure.",...i].join(" ")}:{level:"",title:`${n} is the leader, and ${r.length===2?"both":`all ${r.length}`}\
 voters are up.`,text:[Oi(t),...i].join(" ")}}var go="application/json",Ii=(e,t)=>`${e}?${new URLSearchParams({node:t})}`;function yt(e,t){let{method:n,path:r,type:s,body:i}=e.request,a=async()=>{await G(r,
{method:n,headers:s?{"content-type":s}:{},body:i}),te(t),await Ps()};j.value={...e,run:a}}function qi({id:e}){yt({title:`Make ${e} the leader?`,lines:[`Writes p\
ause for about a second, until ${e} takes over. No writes are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:go,
body:JSON.stringify({id:e})},confirmLabel:"Transfer leadership",kind:"main"},`${e} is now the leader.`)}function Ui(e){if(!e.voter)return"This node is a read re\
plica, so the quorum is not affected.";let t=N.value.filter(a=>a.voter&&a.id!==e.id),n=t.filter(a=>a.reachable).length,r=Math.floor(t.length/2)+1;if(t.length===
0)return"This node is the only voter. The cluster would no longer accept writes.";if(n<r)return`Only ${n} of the ${t.length} remaining voters are up. The cluste\
r would lose its quorum and no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let s=n-r,i=`${t.length}\
 voters will remain`;return s===0?`${i}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${i}, and ${s} of them can fail with\
out losing the quorum.`}function Bi(e){let{id:t}=e;yt({title:`Remove ${t} from the cluster?`,lines:[Ui(e),`${t} will have to join again to return to the cluster\
.`],request:{method:"DELETE",path:"/remove",type:go,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger"},`Removed ${t}.`)}function Hi({id:e}){
yt({title:`Promote ${e} to a voter?`,lines:[`Once ${e} has caught up, it counts toward the quorum, and can become the leader.`],request:{method:"POST",path:"/pr\
omote",type:go,body:JSON.stringify({id:e})},confirmLabel:`Promote ${e}`,kind:"main"},`Promoted ${e}.`)}function Fi(e){let{id:t}=e;yt({title:`Demote ${t} to a re\
ad replica?`,lines:[Ui(e),`${t} keeps receiving all writes, but no longer votes.`],request:{method:"POST",path:"/demote",type:go,body:JSON.stringify({id:t})},confirmLabel:`\
Demote ${t}`,kind:"danger"},`Demoted ${t}.`)}function bo(){yt({title:"Check all replicas for consistency?",lines:["Each node reads its entire database at low pr\
iority. Writes are not blocked.","A corrupt node resyncs automatically. If intact voters differ, you choose which of them to resync."],request:{method:"POST",path:"\
/quorlite/verify"},confirmLabel:"Run check",kind:"main"},"Consistency check started.")}function vo(){yt({title:`Compact the log on ${P.value}?`,lines:[`${P.value}\
 truncates its log up to index ${T(ln.value)}, but keeps some trailing entries for slow followers.`,"A follower that is further behind has to download the whole\
 database.","This does not create a backup. Nodes also compact their logs automatically."],request:{method:"POST",path:Ii("/snapshot",P.value)},confirmLabel:"Co\
mpact log",kind:"main"},`Compacted the log on ${P.value}.`)}function Wi({id:e}){yt({title:`Resync ${e}?`,lines:[`${e} stops serving requests until it has downlo\
aded the database from ${Q.value}.`,"Use this if you know that this node's data is corrupt or has diverged.","Even if it is intact, the backups that it has take\
n as the leader become suspect, so an undo cannot use them."],request:{method:"POST",path:Ii("/quorlite/resync",e)},confirmLabel:"Resync",kind:"danger"},`${e} i\
s resyncing.`)}var Jc=5.2,wr=10,yn=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/wr))/Jc).toFixed(4)})`,we=(e,t="")=>`${e.api_addr??""}/console/${t}`,Qc=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function Yc(e){return e.reachable?lt(e)?"stopped":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unreachable"}function Xc({
member:e,lag:t}){let n=Yc(e);return o("div",{class:"track",role:"cell",children:[(t??0)>wr&&o("i",{class:`gap ${n==="unreachable"?"unreachable":""}`,style:{left:yn(
t??0)}}),o("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:yn(t??0)}})]})}function Zc({member:e}){return e.reachable?lt(e)?o("span",{class:"state",
children:lt(e)}):e.leader?o(w,{children:"leader"}):e.id===P.value&&L.value?.store.raft?.state==="Candidate"?o(w,{children:"candidate"}):o(w,{children:e.catching_up?
"joining as voter":e.voter?"voter":"read replica"}):o("span",{class:"state",children:"unreachable"})}function eu(e){let t=e.reachable&&e.id!==P.value?[{name:"Op\
en console",href:we(e)}]:[],n=e.voter&&e.reachable&&!lt(e)&&!e.leader&&Q.value&&k("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>qi(e)}]:[],...e.
id===P.value&&Q.value&&k("snapshot")?[{name:"Compact log\u2026",run:vo}]:[],...e.id===P.value&&!e.leader&&k("load")?[{name:"Resync\u2026",red:!0,run:()=>Wi(e)}]:
[],...Q.value&&!vn(e)&&k("promote")?[{name:"Promote to voter\u2026",run:()=>Hi(e)}]:[],...Q.value&&vn(e)&&N.value.filter(vn).length>1&&k("demote")?[{name:"Demot\
e to read replica\u2026",run:()=>Fi(e)}]:[],...k("remove")&&Q.value?[{name:"Remove\u2026",red:!0,run:()=>Bi(e)}]:[]]}function tu({member:e,gridRow:t}){let n=cn(
e),r=(n??0)>yr,s=n!==void 0&&e.reachable&&!lt(e)&&!D.value,i=r?Gn(e.id):void 0,a=e.reachable?lt(e)?"warn":"":"critical",l=D.value?[]:eu(e);return o("div",{class:`\
node ${a} ${(n??0)>wr?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[o("b",{class:"name",role:"cell",children:[e.id,e.id===P.value&&o("span",{class:"fa\
int",children:" this node"})]}),o("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:o(Zc,{member:e})}),o("span",{class:"address",role:"cell",children:e.
api_addr?o("a",{href:we(e),children:Qc(e)}):o("span",{class:"faint",children:"\u2013"})}),o(Xc,{member:e,lag:n}),o("span",{role:"cell",class:"behind num",children:[
i!==void 0&&o("span",{class:"soft",children:[F(i)," left"]}),(n??0)>=100?T(n??0):o("span",{class:"faint",children:s?"up to date":"unknown"})]}),o("span",{role:"\
cell",class:"time num",children:e.id!==P.value&&e.time!==void 0?Pt(e.time):"\u2013"}),o("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,
"")||"\u2013"}),o("span",{role:"cell",class:"more-cell",children:l.length>0&&o(Ee,{label:`Actions for ${e.id}`,class:"icon",actions:()=>l,children:o(no,{})})})]})}
var nu=[[1e4,"10k"],[1e3,"1k"],[100,"100"],[0,"0"]];function Ki(){let e=L.value?.store.raft?.purged_index??0,t=ln.value-e,n=e>0&&t>2e4;return o("div",{class:"no\
des",role:"table","aria-label":"Nodes",children:[o("div",{class:"head",role:"row",style:{gridRow:1},children:[o("span",{role:"columnheader",children:"Node"}),o(
"span",{role:"columnheader",children:"Role"}),o("span",{role:"columnheader",children:"Console"}),o("div",{class:"track scale",role:"columnheader",children:[o("s\
pan",{class:"title",children:"Entries behind"}),n&&o("span",{class:"old",style:{right:`calc(100% - ${yn(t)} + 8px)`},children:"needs a snapshot"}),nu.map(([r,s])=>o(
"span",{class:"tick","aria-hidden":"true",style:{left:yn(r)},children:s}))]}),o("span",{role:"columnheader",class:"num",children:"Lag"}),o("span",{role:"columnh\
eader",class:"num",children:"Latency"}),o("span",{role:"columnheader",class:"num",children:"Version"}),o("span",{role:"columnheader",children:o("span",{class:"s\
r-only",children:"Actions"})})]}),o("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${N.value.length+2}`},children:e>0&&o("i",{style:{width:yn(t)}})}),
N.value.map((r,s)=>o(tu,{member:r,gridRow:s+2},r.id))]})}function ou(e){let t=document.querySelector("meta[name=repository]")?.content;return t&&`${t}/blob/main/${e}`}function _t({text:e}){return e.split(/(`[^`]+`|\bdocs\/[\w/-]+\.md(?:#[\w-]+)?)/).
map((t,n)=>{if(n%2===0)return t;if(t.startsWith("`"))return o(ru,{code:t.slice(1,-1)});let r=ou(t);return r?o("a",{href:r,target:"_blank",rel:"noopener",children:t}):
t})}function ru({code:e}){return o(w,{children:[o("code",{class:"inline",children:e}),/^quorlited? /.test(e)&&o("button",{class:"copy","aria-label":`Copy ${e}`,
onClick:()=>V(e),children:"Copy"})]})}function Vi(e,t){let n=a=>{let l=Date.parse(String(a));return l>0?`${F((Date.parse(e.node.current_time)-l)/1e3)} ago`:""},r=e.auto_backups;if(!r){if(t==="replic\
a")return"See a voter's console for the last backup";let a=n(e.last_backup_time);return a?`Last backup downloaded ${a}`:"No backup: automatic backups are not co\
nfigured"}let s=n(r.last_upload_time),i=n(r.archive?.recoverable_until);return i?`${s?`Last backup ${s}`:"Initial backup stored"}, log archived ${i}`:s?`Last ba\
ckup ${s}`:"No backup yet"}var xr=x(null),su=44,ji=6,Sr=104,iu=56,au=[1,2,5,10,15,30,60,120,180,360],zi=e=>Number.isNaN(e)?"\u2013":e<10?String(Number(e.toFixed(2))):T(e);function lu(e){let t=10**
Math.floor(Math.log10(e));return[1,2,3,4,6,8].map(n=>n*t).find(n=>n>=e)??t*10}function cu({startMs:e,endMs:t},n){let r=(au.find(a=>a*6e4>=n)??720)*6e4,s=new Date(
t).getTimezoneOffset()*6e4,i=[];for(let a=t-(t-s)%r;a>=e;a-=r)i.push(a);return i}function Gi({title:e,unit:t,axis:n,lines:r,minScale:s=1,placeholder:i}){let a=O(
null),[l,c]=v(400);ke(()=>{let M=new ResizeObserver(()=>c(a.current?.clientWidth??0));return a.current&&M.observe(a.current),()=>M.disconnect()},[]);let{startMs:d,
endMs:u,times:p}=n,f=i?[]:r,[m,h]=[l-su,Sr-20],y=(u-d)/m,S=lu(Math.max(s,...r.flatMap(M=>M.values.filter(Number.isFinite)))),_=M=>Math.round((M-d)/y),g=M=>h-M/S*
(h-ji),C=(M,ne,kt)=>{let Se=`${_(p[ne]??0)} ${g(M).toFixed(1)}`;return Number.isNaN(M)?"":Number.isFinite(kt[ne-1])?`L${Se}`:`M${Se}h.1`},b=xr.value,xe=b===null?
-1:p.findIndex(M=>M>=b);return o("figure",{class:"chart",ref:a,onPointerMove:M=>{let ne=a.current?.getBoundingClientRect().left??0;xr.value=Math.min(u,d+(M.clientX-
ne)*y)},onPointerLeave:()=>xr.value=null,children:[o("figcaption",{children:[o("b",{children:e}),f.map(({name:M,values:ne},kt)=>o("span",{class:`key c${kt} ${r.
length===1?"only":""}`,children:[M," ",o("em",{children:zi(ne.at(xe)??NaN)})," ",t]}))]}),i&&o("p",{class:"placeholder soft",children:i}),o("svg",{role:"img","a\
ria-label":`${e} over time`,height:Sr,children:[[0,S/2,S].map(M=>o(w,{children:[o("line",{x1:"0",x2:m,y1:g(M),y2:g(M)}),o("text",{x:l,y:g(M)+4,"text-anchor":"en\
d",children:!i&&zi(M)})]})),f.map(({values:M},ne)=>o("path",{class:`c${ne}`,d:M.map(C).join("")})),b!==null&&o("line",{class:"cursor",x1:_(b),x2:_(b),y1:ji,y2:h}),
(b===null?cu(n,iu*y):[b]).map(M=>o("text",{class:"time",x:_(M),y:Sr-4,"text-anchor":_(M)<30?"start":"middle",children:b===null?Rt(M).slice(11,16):A(M)}))]})]})}var uu=5e3,du=15e4;function Ji(e){let[t,n]=v(null),r=P.value;return $(()=>{let s=[];return Ve(uu,async i=>{let a=Lt(i),l=He()-e-du,c=s.at(-1)?.timestamp??new Date(
l).toISOString(),[d,{reads:u}]=await Promise.all([re(`/metrics/samples?since=${c}`,{signal:a}),re("/quorlite/reads?timeout=2s",{signal:a})]);d.id===r&&(s=[...s,
...d.values].filter(({timestamp:p})=>Date.parse(p)>=l),n({...d,values:s,reads:u}))})},[r,e]),t?.id===r?t:null}var _n=e=>Date.parse(e.timestamp),Qi=(e,t)=>t-e<15e5?25e3:15e4;function Fe(e,t){let n=t.lastIndexOf(".");return Number(e.values[t.slice(0,n)]?.[t.slice(n+1)])}var Vt=({
before:e,after:t},n)=>Fe(t,n)-Fe(e,n),Yi=(e,t)=>Vt(e,t)*1e3/(_n(e.after)-_n(e.before));function Xi(e,t){return e.map((n,r)=>{let[s,i]=[e[r-1],_n(n)];if(!s)return{
atMs:i};let a=i-_n(s);return Fe(n,"process.uptime")<a-1e3||Vt({before:s,after:n},"process.uptime")<0||a>Qi(_n(s),t)?{atMs:i}:{atMs:i,interval:{before:s,after:n}}})}
function Zi(e,t,n){let r=0;for(let s of Object.values(e)){let i=s.findLastIndex(([d])=>d<=t),[a,l]=[s[i-1],s[i]];if(!a||!l||l[1]<a[1])continue;Math.max(l[0]-a[0],
t-l[0])<=Qi(a[0],n)&&(r+=(l[1]-a[1])*1e3/(l[0]-a[0]))}return r}function kr(e,t){let n=Vt(e,"write_latency.all")*t;if(!(n>0))return NaN;let r=Object.keys(e.after.
values.write_latency??{}).flatMap(a=>a.match(/\d+/)??[]),[s,i]=[0,0];for(let a of r.map(Number).sort((l,c)=>l-c)){let l=Vt(e,`write_latency.le_${a}us`);if(l>=n)
return(s+(a-s)*(n-i)/(l-i))/1e3;[s,i]=[a,l]}return s/1e3}var mu={queue:"queue",flush:"local fsync",replicate:"replication to a quorum",apply:"SQL execution",reply:"\
response"};function ea(e){return Object.entries(mu).flatMap(([t,n])=>{let r=Vt(e,`write_stages.${t}_count`);return r>0?[{name:n,ms:Vt(e,`write_stages.${t}_time`)/
r}]:[]})}var pu=[5,15,60,360,1440],Tr=x(15),Xe=(e,t=1)=>n=>Yi(n,e)/t,Cr=(...e)=>({after:t})=>e.reduce((n,r)=>n+Fe(t,r),0)/1e6,yo=({after:e})=>e.values.raft?.role==="Lead\
er",fu=e=>yo(e)?Fe(e.after,"raft.follower_lag_max"):Fe(e.after,"raft.commit_index")-Fe(e.after,"raft.applied_index");function hu({reads:e,cdc_enabled:t},n){let r=Object.
keys(e).filter(a=>e[a]?.length===0),s=({after:a})=>Zi(e,Date.parse(a.timestamp),n),i=({after:a})=>Fe(a,"cdc.service.fifo_size");return[{title:"Writes",unit:"/s",
lines:{"":Xe("store.applied_entries")}},{title:"Reads",unit:"/s",lines:{[r.length?`without ${r.join(", ")}`:"all nodes"]:s}},{title:"Errors",unit:"/s",lines:{reads:Xe(
"db.query_errors"),writes:Xe("db.execution_errors")}},{title:"Write latency",unit:"ms",lines:{p50:a=>kr(a,.5),p99:a=>kr(a,.99)},isLeaderOnly:!0},{title:"Replica\
tion lag",unit:"entries",lines:{"":fu},minScale:100},{title:"Transactions",unit:"/s",lines:{commits:Xe("transactions.committed"),conflicts:Xe("transactions.conf\
licts")}},{title:"Write lock utilization",unit:"%",lines:{"":Xe("write_lock.held_time",10)},minScale:100,isLeaderOnly:!0},{title:"Waiting for the lock",unit:"wr\
iters",lines:{"":Xe("write_lock.wait_time",1e3)},isLeaderOnly:!0},{title:"Disk",unit:"MB",lines:{database:Cr("store.files.database_size","store.files.wal_size"),
log:Cr("store.files.raft_log_size")}},{title:"Memory",unit:"MB",lines:{"":Cr("process.resident_memory")}},{title:"CPU",unit:"% of a core",lines:{"":Xe("process.\
cpu_time",10)},minScale:100},...t?[{title:"Webhook backlog",unit:"entries",lines:{"":i},minScale:10}]:[]]}function gu({history:e,points:t,startMs:n,endMs:r}){let s=N.
value.find(c=>c.leader),i=o(w,{children:["Measured on ",s?o("a",{href:we(s),children:"the leader"}):"the leader"]}),a=at.value||t.some(({interval:c})=>c&&yo(c)),
l={startMs:n,endMs:r,times:t.map(c=>c.atMs)};return o("div",{class:"charts",children:hu(e,r).map(({lines:c,isLeaderOnly:d,...u})=>{let p=Object.entries(c).map(([
f,m])=>({name:f,values:t.map(({interval:h})=>h&&(!d||yo(h))?m(h):NaN)}));return o(Gi,{...u,axis:l,lines:p,placeholder:d&&!a&&i})})})}function bu({points:e}){let t=Math.
max(e.length-6,e.findLastIndex(({interval:l})=>!l||!yo(l))+1),[n,r]=[e[t]?.interval?.before,e.at(-1)?.interval?.after],s=n&&r?ea({before:n,after:r}):[],i=s.reduce(
(l,c)=>l+c.ms,0);if(i===0)return null;let a=l=>l<10?l.toFixed(2):T(l);return o("div",{class:"stages",children:[o("h2",{children:["An average write takes ",a(i),
" ms"]}),o("ol",{children:s.map((l,c)=>o("li",{class:`s${c} ${l.ms<i*.08?"small":""}`,style:{flex:`${l.ms/i} 0 0`},title:`${a(l.ms)} ms ${l.name}`,children:[o("\
b",{children:a(l.ms)})," ",l.name]}))})]})}function ta(){let e=Tr.value*6e4,t=Ji(e),n=He(),r=Xi(t?.values??[],n).filter(a=>a.atMs>=n-e),s=Date.parse(t?.values[0]?.
timestamp??""),i=Math.min(n-6e4,Math.max(n-e,s||0));return o(w,{children:[o("div",{class:"tabs ranges",role:"group","aria-label":"Time range",children:[pu.map(a=>o(
"button",{"aria-pressed":a===Tr.value,onClick:()=>Tr.value=a,children:a===60?"1 h":F(a*60)})),o("span",{class:"grow"}),o("span",{class:"faint",children:["Times \
in ",rn(n)]})]}),t&&o(gu,{history:t,points:r,startMs:i,endMs:n}),o(bu,{points:r})]})}function _o(e=Me.value){return Ni({localId:P.value,leader:Q.value,members:N.value,offlineSince:D.value,isStatusDenied:Mt.value,problems:e,lagOf:cn,catchUpSeconds:Gn})}
function Er(){let e=N.value.filter(t=>t.id!==P.value&&t.reachable&&t.api_addr);return e.length===0?null:o(w,{children:[" ","Try another node's console:"," ",e.map(
(t,n)=>o(w,{children:[n>0&&", ",o("a",{href:we(t,location.hash),children:t.id})]})),"."]})}function wo({page:e}){return!e||(location.hash||"#cluster")===`#${e}`?
null:o("a",{href:`#${e}`,children:["Open the ",e," page."]})}function $r({health:e}){return e.otherProblems?.map(({level:t,title:n,text:r,page:s})=>o("p",{children:[
o("b",{class:t,children:n})," ",o(_t,{text:r})," ",o(wo,{page:s})]}))}function vu(){if(!L.value)return null;let{disk:e}=L.value.store;return o("p",{"aria-live":"\
off",children:[Vi(L.value,je.value?"replica":"voter"),e&&` \xB7 ${W(e.free)} of disk space free on ${P.value}`]})}function yu(){let e=_o(),t=L.value?.store.open&&
!D.value&&!an.value,n=`quorlited -node-id n2 -join ${L.value?.store.addr} data2`,r=N.value.length===1&&!e.level;return o("div",{class:`headline ${e.level} ${L.value?
"":"delayed"}`,children:[o("div",{role:"status",children:[o("h1",{children:e.title}),o("p",{children:[o(_t,{text:e.text})," ",o(wo,{page:e.page}),e.showOtherConsoles&&
o(Er,{})]}),e.faultTolerance&&o("p",{children:e.faultTolerance}),o($r,{health:e}),t&&o(vu,{}),t&&L.value?.store.jobs?.map(s=>o("p",{children:Ai(s)})),r&&o("p",{
class:"command",children:[o("code",{children:n}),o("button",{onClick:()=>V(n),children:"Copy"})]})]}),t&&Q.value&&k("snapshot")&&o("div",{class:"actions",children:o(
"button",{class:"plain",onClick:bo,children:"Check consistency\u2026"})})]})}var na=[["HTTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.
raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],
["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,...e.build,...e.node})]];function _u({tree:e}){let t=[],n=(r,s)=>{if(s!==null&&typeof s==
"object"&&!Array.isArray(s))for(let[i,a]of Object.entries(s))n(r?`${r}.${i}`:i,a);else t.push([r,typeof s=="string"?s:JSON.stringify(s)])};return n("",e),o("dl",
{children:t.map(([r,s])=>o("div",{children:[o("dt",{children:r}),o("dd",{children:s||"\u2013"})]}))})}function wu(){let[e,t]=v(""),n=L.value;if(!n)return null;let r=JSON.
stringify(n,null,2),s=na.find(([i])=>i===e);return o("section",{class:"more",children:[o("p",{children:[o("span",{class:"faint",children:["Details for ",P.value]}),
[...na.map(([i])=>i),"Status as JSON"].map(i=>o("button",{class:"link","aria-expanded":e===i,onClick:()=>t(e===i?"":i),children:i}))]}),s&&o(_u,{tree:s[1](n)}),
e==="Status as JSON"&&o(w,{children:[o("button",{class:"plain",onClick:()=>V(r),children:"Copy"}),o("pre",{tabIndex:0,children:r})]})]})}function oa(e,{percent:t,
seconds_left:n}){return`${e} ${t}% done${n===null?"":`, about ${F(n)} left`}`}function xu(){let{verification:e,hashing:t}=L.value?.store.divergence??{},n=t?` \xB7 ${oa(
"hashing",t)}`:"";return e?.running?` \xB7 ${oa("consistency check",e.running)}${n}`:e?.error?` \xB7 consistency check incomplete: ${e.error}${n}`:e?.last?` \xB7 c\
onsistency checked ${F(e.age_seconds)} ago${n}`:n}function ra(){let e=L.value,t=e?.store.raft;return o("section",{class:`page cluster ${D.value?"stale":""}`,children:[
o(yu,{}),e?.store.open&&o(w,{children:[!an.value&&o(Ki,{}),o("div",{class:"part",children:[o("h2",{children:P.value}),o("span",{class:"soft",children:["up ",F(ho(
e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft"," ",e.store.addr," \xB7 term ",t?.term,xu()]})]}),o(ta,{}),o(wu,{})]})]})}var Su=1e8;function wn(e,t){return ue(`Download ${t}`,async n=>{let r=new AbortController,s=()=>r.abort(new Error("Canceled."));n({text:"Preparing the backup\u2026",
cancel:s});let a=jn.value>Su&&"showSaveFilePicker"in window&&await showSaveFilePicker({suggestedName:t}),l=await G(e,{signal:r.signal}),c=Number(l.headers.get("\
content-length")),d=0,u=new TransformStream({transform(f,m){d+=f.length,n({text:`${W(d)} received\u2026`,fraction:c?d/c:void 0,cancel:s}),m.enqueue(f)}}),p=l.body?.
pipeThrough(u);try{a?await p?.pipeTo(await a.createWritable()):qt([await new Response(p).blob()],t)}catch(f){throw r.signal.throwIfAborted(),new Error(`The down\
load broke off after ${W(d)}: ${f.message}`)}return`${W(d)} saved.`})}var xo=class extends Error{constructor(n,r){super(n);this.isOutcomeUnknown=r}isOutcomeUnknown};async function xn(e,t,n,r){let s={};try{for await(let i of Kn(await G(
e,t))){if(s=JSON.parse(i),s.detail&&!s.detail.applied&&r?.(i),!s.progress)continue;let{stage:a,bytes:l,total_bytes:c,index:d}=s.progress,u=c?` of ${W(c)}`:"",p=l?
`, ${W(l)}${u}`:d?`, entry ${T(d)}`:"";n({text:`Progress: ${a}${p}\u2026`})}}catch(i){if(![Et,TypeError,SyntaxError].some(a=>i instanceof a))throw i}if(s.result)
return s.result;throw new xo(s.error??"The connection to the node was lost.",!s.error||s.code==="outcome_unknown")}async function So(e,t,n){try{return await xn(
e,{method:"POST"},t,n)}catch(r){let i=(r instanceof xo?r.isOutcomeUnknown:it(r))?"It either took effect completely or not at all. Check the data before you repe\
at it.":"No changes were made.";throw new Error(`${r.message}
${i}`)}}function Sn(e){let[t,n]=v({});return $(()=>{if(!e)return;let r=new AbortController,s=i=>r.signal.aborted||n({...i,request:e});return xn(e.path,{signal:r.
signal},({text:i})=>s({progress:i})).then(i=>s({result:i}),i=>s({error:i.message})),()=>r.abort()},[e]),e?t.request===e?t:{progress:"Reading the log archive\u2026"}:
{}}function sa(e,t){let n=s=>Math.abs(Date.parse(s)-t),r=null;for(let{from:s,until:i}of e){if(Date.parse(s)<t&&t<Date.parse(i))return new Date(t).toISOString();for(let a of[
s,i])(r===null||n(a)<=n(r))&&(r=a)}return r}function ia({listing:e,selectedMs:t,selectTime:n}){let r=e.histories.find(({is_own:f})=>f)??e.histories.find(({id:f})=>f===e.default?.history),s=r?.ranges[0],i=r?.
ranges.at(-1);if(!r||!s||!i)return null;let a=Date.parse(s.from),l=Date.parse(i.until),c=Math.max(1,l-a),d=f=>Math.min(1,Math.max(0,(f-a)/c))*100,u=e.backups.filter(
f=>f.history===r.id&&!f.is_missing);return o("div",{"aria-hidden":"true",children:[o("div",{class:"timeline",onClick:f=>{let m=f.currentTarget.getBoundingClientRect(),
h=Math.round(a+(f.clientX-m.left)/m.width*c),y=sa(r.ranges,h);y&&n(y)},children:[r.gaps.map(f=>{let m=Date.parse(f.from),h=Date.parse(f.until),y=`Not restorable\
 between ${A(m)} and ${A(h)}`;return o("span",{class:"gap",title:y,style:{left:`${d(m)}%`,right:`${100-d(h)}%`}})}),u.map(f=>o("i",{title:`Backup ${f.label}`,style:{
left:`${d(Date.parse(f.time))}%`}})),t!==void 0&&o("b",{style:{left:`${d(t)}%`}})]}),o("p",{class:"ends soft",children:[o("span",{children:A(a)}),o("span",{children:[
"Ticks are backups.",r.gaps.length>0&&" Hatched times cannot be restored."]}),o("span",{children:A(l)})]})]})}var ku={new_ids:"Give new IDs to rows whose IDs were reused",skip_conflicts:"Skip conflicts, and keep the later values"},Rr="undo-details.jsonl";function aa({rows_inserted:e,
rows_updated:t,rows_deleted:n}){return e+t+n===0?"changed no rows, ignored":`inserted ${E(e,"row")}, updated ${T(t)}, deleted ${T(n)}`}function Tu({report:e}){return o(
w,{children:[e.entries.map(t=>o("p",{children:[o("span",{class:"soft",children:["Entry ",t.index,t.time&&` at ${A(t.time)}`,t.user&&` by ${t.user}`," (",aa(t),"\
)"]}),o("code",{children:t.sql})]})),o("p",{class:"soft",children:[e.conflicts.length>0?"Apart from the conflicts, the":"The"," undo would make these changes:"]}),
e.tables.map(t=>o(w,{children:[o("p",{children:[o("b",{children:t.name}),"insert ",E(t.rows_inserted,"row"),", update ",T(t.rows_updated),", delete"," ",T(t.rows_deleted),
t.rows_renumbered>0&&`, assign ${E(t.rows_renumbered,"new ID")}`]}),t.samples.map(n=>o("p",{class:"soft",children:o("code",{children:n})}))]})),e.conflicts.map(
({table:t,kind:n,rows:r,examples:s})=>o("p",{class:"warn",children:["Conflict in ",t," (",n.replaceAll("_"," "),"): ",E(r,"row"),", e.g. ",s.join(", ")]})),e.unmatched_statements?.
map(t=>o("p",{class:"warn",children:["No rows matched in ",o("code",{children:t})]})),e.warnings.map(t=>o("p",{class:"warn",children:["Warning: ",t]})),e.notes.
map(t=>o("p",{class:"soft",children:["Note: ",t]}))]})}async function Cu(e,t){let n=[];try{let r=await So(e,t,a=>n.push(`${a}
`)),s=r.tables.map(a=>`${a.name}: ${aa(a)}`),i=n.length>0?[`${Rr} lists the new IDs and the skipped rows.`]:[];return["The undo made these changes:",...s,...r.warnings,
...i].join(`
`)}finally{n.length>0&&qt(n,Rr),U()}}function la({positions:e,onStart:t}){let n=e.length===1?`Undo entry ${e[0]}`:`Undo ${e.length} entries`,r=e.length===1?"thi\
s write":"these writes",[s,i]=v([]),a=[`/quorlite/undo?${new URLSearchParams({entry:e.join(",")})}`,...s].join("&"),{progress:l,error:c,result:d}=Sn(pe(()=>({path:a}),
[a])),u=()=>{let m=d?.unmatched_statements!==void 0,h=m?`${a}&confirm`:a;j.value={title:`${n}?`,lines:[`This reverts the rows that ${r} changed, and keeps all o\
ther writes.`,s.length>0?`The undo is atomic. Your browser saves the new IDs and the skipped rows as ${Rr}.`:"The undo is atomic, and is rejected if a later wri\
te conflicts with it.",...m?["It can bring back what the listed statements were meant to delete or change."]:[]],request:{method:"POST",path:h},confirmLabel:"Un\
do",kind:"danger",run:async()=>{ue(n,y=>Cu(h,y)),t()}}},p=m=>i(s.includes(m)?s.filter(h=>h!==m):[...s,m]),f=m=>s.includes(m)||(m==="new_ids"?d?.conflicts.some(({
kind:h})=>h==="reused_id"):d?.required_flag);return o("section",{class:"restore-point","aria-label":"Undo",children:[o("h3",{children:n}),o("div",{role:"status",
children:[l&&o("p",{class:"soft",children:l}),d&&o(Tu,{report:d})]}),Object.entries(ku).map(([m,h])=>o("p",{hidden:!f(m),children:o("label",{class:"pick",children:[
o("input",{type:"checkbox",checked:s.includes(m),onChange:()=>p(m)})," ",h]})})),d&&!k("load")&&o("p",{class:"soft",children:"An undo requires the load permissi\
on."}),d&&k("load")&&o("p",{children:o("button",{class:"plain",disabled:d.required_flag!==null||be.value,onClick:u,children:["Undo ",r,"\u2026"]})}),c&&o("p",{class:"\
error",role:"alert",children:c})]})}var ca=({position:e,time:t})=>({at:e.replace(/\d+$/,n=>String(Number(n)-1)),description:`before entry ${e}`,time:Date.parse(t)}),ua=e=>({at:e,description:`at ${A(
e)}`,time:Date.parse(e)}),Pr=(e,t)=>`/quorlite/restore/tables?${new URLSearchParams({tables:t,at:e})}`,da=e=>[`insert ${E(e.rows_inserted,"row")}`,`update ${T(e.
rows_updated)}`,`delete ${T(e.rows_deleted)}`,...e.schema_changes].join(", ");function Eu({plan:e,addTable:t}){return o(w,{children:[e.tables.map(n=>o("p",{children:[
o("b",{children:n.name}),da(n)]})),e.foreign_key_violations.map(({table:n,parent:r,rows:s})=>o("p",{class:"warn",children:["The restore leaves ",E(s,"row")," in\
 ",n," without a parent row in ",r,". To keep later rows, restore a copy with ",o("code",{children:"quorlite restore tables --suffix _old"})," instead."]})),e.warnings.
map(n=>o("p",{class:"warn",children:["Warning: ",n]})),e.notes.map(n=>o("p",{class:"soft",children:["Note: ",n]})),e.child_tables.map(n=>o("p",{children:["Child\
 table ",n.name," may need a restore too: ",E(n.rows_inserted,"row")," missing,"," ",T(n.rows_updated)," changed.",n.schema_changes.length>0&&` Restoring it wou\
ld ${n.schema_changes.join(", ")}.`,o("button",{class:"plain",onClick:()=>t(n.name),children:["Add ",n.name]})]}))]})}function $u({restorePoint:e}){let[t,n]=v(""),
[r,s]=v(null),i=Pr(e.at,t),{progress:a,error:l,result:c}=Sn(r?.path===i?r:null),d=p=>{n(`${t}, ${p}`),s({path:Pr(e.at,`${t}, ${p}`)})},u=p=>{let f=p.tables.map(
h=>h.name).join(", "),m=Pr(p.restore_point.at,t);j.value={title:`Restore ${f}?`,lines:[`This restores the state ${e.description}. All later changes to ${f} are \
lost.`,"The restore is atomic. It runs no cascade and no trigger, so other tables are not affected."],request:{method:"POST",path:m},confirmLabel:"Restore",kind:"\
danger",run:async()=>{s(null),ue(`Restore ${f}`,async h=>{let y=await So(m,h);U();let S=y.tables.map(g=>`${g.name}: ${da(g)}`),_=y.foreign_key_violations.map(({
table:g,rows:C})=>`${g}: ${E(C,"row")} without a parent row`);return[`Restored ${f} to the state ${e.description}.`,...S,..._,...y.warnings].join(`
`)})}}};return o("section",{class:"restore-point","aria-label":"Restore point",children:[o("h3",{children:["The database ",e.description]}),o("p",{children:[o("\
button",{class:"main",onClick:()=>wn(`/db/backup?at=${encodeURIComponent(e.at)}`,"before.sqlite3"),children:"Download database"}),o("span",{class:"soft",children:"\
or restore tables:"}),o("input",{"aria-label":"Tables",list:"past-tables",placeholder:"customers, orders",size:40,value:t,onInput:p=>n(p.currentTarget.value)}),
o("datalist",{id:"past-tables",children:(I.value?.tables??[]).filter(p=>p.type==="table").map(p=>o("option",{value:p.name}))}),o("button",{class:"plain",disabled:!t.
trim()||!!a,onClick:()=>s({path:i}),children:"Preview"}),k("load")&&o("button",{class:"plain",disabled:!c||be.value,onClick:()=>c&&u(c),children:"Restore\u2026"})]}),
o("div",{role:"status",children:[a&&o("p",{class:"soft",children:a}),!a&&!c&&!l&&o("p",{class:"soft",children:t.trim()?"Click Preview to see what would change. \
A restore requires a preview of the same tables and time.":"To restore tables, enter their names and click Preview."}),c&&!k("load")&&o("p",{class:"soft",children:"\
Restoring tables requires the load permission."}),c&&o("p",{class:"soft",children:"The restore would make these changes:"}),c&&o(Eu,{plan:c,addTable:d})]}),l&&o(
"p",{class:"error",role:"alert",children:l})]})}function ma({listing:e}){let[t,n]=v(null),{progress:r,error:s,result:i}=Sn(t),[a,l]=v(""),[c,d]=v(""),[u,p]=v(null),
f=u?.kind==="restore"?u.point:null,m=u?.kind==="undo"?u.positions:[],h=b=>p(b.length>0?{kind:"undo",positions:b}:null),y=b=>h(m.includes(b)?m.filter(xe=>xe!==b):
[...m,b]),S=b=>p({kind:"restore",point:b}),_=()=>{let b=new URLSearchParams({contains:a});c&&b.set("at",new Date(c).toISOString()),n({path:`/quorlite/archive?${b}\
&progress`})},g=b=>{S(ua(b)),d(Rt(Date.parse(b)))},C=i?.entries??[];return o("section",{class:"archive",children:[o("h2",{children:"Point-in-time recovery"}),e&&
o(ia,{listing:e,selectedMs:f?.time,selectTime:g}),o("form",{onSubmit:b=>{b.preventDefault(),_()},children:[o("label",{children:["Statements containing"," ",o("i\
nput",{placeholder:"DELETE FROM customers",value:a,onInput:b=>l(b.currentTarget.value)})]}),o("label",{children:["in the hour before"," ",o("input",{type:"datet\
ime-local",step:"1",value:c,onInput:b=>d(b.currentTarget.value)})," ",rn(Date.parse(c)||He())]}),o("button",{class:"plain",children:"Find"}),o("button",{type:"b\
utton",class:"plain",disabled:!c,onClick:()=>S(ua(new Date(c).toISOString())),children:"Use this time"})]}),s&&o("p",{class:"error",role:"alert",children:s}),o(
"div",{role:"status",children:[!t&&o("p",{class:"soft",children:"Click the timeline to choose a time, or enter part of a statement and click Find."}),r&&o("p",{
class:"soft",children:r}),i&&C.length===0&&o("p",{class:"soft",children:"No matching statements in that hour."})]}),i?.gaps.map(({message:b})=>o("p",{class:"war\
n",children:["Warning: ",b]})),C.length>0&&o("ol",{class:"entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[C.toReversed().map(b=>o("li",{children:[
o("span",{class:"num",children:[m.length>0&&o("input",{type:"checkbox","aria-label":`Include entry ${b.position} in the undo`,checked:m.includes(b.position),onChange:()=>y(
b.position)})," ",A(b.time)]}),o("code",{children:[b.user&&o("span",{class:"soft",children:["(by ",b.user,") "]}),b.has_error&&o("b",{class:"failed",children:"R\
eturned an error"})," ",b.text]}),o("button",{"aria-pressed":m.includes(b.position),onClick:()=>h(m.includes(b.position)?[]:[b.position]),children:"Undo\u2026"}),
o("button",{"aria-pressed":f?.at===ca(b).at,onClick:()=>S(ca(b)),children:"Before this\u2026"})]})),i?.has_more&&o("li",{class:"soft",children:"There are older \
entries. Narrow the search or choose an earlier time."})]}),m.length>0&&o(la,{positions:m,onStart:()=>p(null)},m.join()),f&&o($u,{restorePoint:f})]})}var ko="/quorlite/backups",Ru=15e3;function pa({is_valid:e,problem:t,restore_point:n}){return e?n?`The restore drill passed: the state at ${A(n.time)} can be re\
stored.`:"The restore drill passed.":`The restore drill failed: ${t}.`}function Pu({ranges:e,gaps:t}){let n=e[0],r=e.at(-1);if(!n||!r)return"";let s=t.length>0?
`, except for ${E(t.length,"gap")}`:"";return`Restorable from ${A(n.from)} to ${A(r.until)}${s}.`}function Lu({history:e}){let{id:t,state:n,is_own:r,is_foreign:s,
bytes:i,last_write:a}=e,l=[r&&"this cluster",s&&"files without a manifest",n==="retired"&&"retired",a&&`last write at ${A(a)}`,W(i)];return o(w,{children:["Hist\
ory ",o("code",{children:t})," (",l.filter(Boolean).join(", "),")."," "]})}function Mu({listing:e,showsNames:t}){let n=e.histories.length>1;return o("div",{class:"\
scroll",tabIndex:0,role:"group","aria-label":"Automatic backups, newest first",children:o("table",{children:[o("thead",{children:o("tr",{children:[o("th",{children:"\
Time"}),t&&o("th",{children:"Name"}),n&&o("th",{children:"History"}),o("th",{children:"Kind"}),o("th",{class:"num",children:"Size"}),o("td",{})]})}),o("tbody",{
children:e.backups.toReversed().map(r=>o("tr",{children:[o("td",{children:o("code",{title:A(r.time),children:r.label})}),t&&o("td",{class:"long",children:o("cod\
e",{children:r.name})}),n&&o("td",{class:"long",children:o("code",{children:r.history})}),o("td",{children:[r.kind,r.is_missing&&o("span",{class:"warning",children:"\
, missing"}),r.is_suspect&&o("span",{class:"warning",children:", suspect"})]}),o("td",{class:"num",children:W(r.bytes)}),o("td",{class:"num",children:o("button",
{disabled:be.value,"aria-label":`Verify backup ${r.label}`,onClick:()=>fa(r),children:"Verify"})})]},r.name))})]})})}function fa(e){return ue("Restore drill",async t=>{
let n=new AbortController,r=()=>n.abort(new Error("Canceled.")),s=`${ko}/verify${e?`?${new URLSearchParams({name:e.name})}`:""}`,i=await xn(s,{method:"POST",signal:n.
signal},a=>t({...a,cancel:r}));if(!i.is_valid)throw new Error(pa(i));return pa(i)})}async function Au(e){let{index:t}=await xn(ko,{method:"POST"},e);return t===
null?"There is nothing to back up, because the database has never been written to.":"Stored a backup of the database."}function Nu(){j.value={title:"Back up the\
 database now?",lines:["The leader uploads a backup, even if nothing has changed.","Like a scheduled backup, it can expire earlier backups."],request:{method:"P\
OST",path:ko},confirmLabel:"Back up",kind:"main",run:async()=>{ue("Backup",Au)}}}function ha(){let{data:e,error:t,reload:n}=At(ko,Ru),r=be.value;return $(()=>r?
n:void 0,[r]),o(w,{children:[o(Lr,{listing:e,error:t}),o(ma,{listing:e})]})}function Lr({listing:e,error:t}){let[n,r]=v(!1),s=be.value;return o("section",{class:"\
automatic",children:[o("div",{class:"toolbar",children:[o("h2",{children:"Automatic backups"}),k("backup")&&o(w,{children:[o("label",{children:[o("input",{type:"\
checkbox",checked:n,onChange:i=>r(i.currentTarget.checked)})," ","Show names"]}),o("button",{class:"plain",disabled:s,onClick:()=>fa(),children:"Verify latest"})]}),
k("snapshot")&&o("button",{class:"plain",disabled:s,onClick:Nu,children:"Back up now\u2026"})]}),e&&e.backups.length>0&&o(Mu,{listing:e,showsNames:n}),e&&o("p",
{class:"soft",children:[e.backups.length>0?E(e.backups.length,"backup"):"There is no backup"," at"," ",e.destination,".",e.backups.some(i=>i.kind==="extra")&&" \
The leader takes an extra backup when a restore would need one, e.g. as the start of the log archive."]}),e?.histories.map(i=>o("p",{children:[e.histories.length>
1&&o(Lu,{history:i}),Pu(i)]},i.id)),e?.default&&e.histories.length>1&&o("p",{class:"soft",children:["An empty cluster would restore history ",e.default.history,
"."]}),e?.no_default_reason&&e.histories.length>0&&!zn("backup_conflict")&&o("p",{class:"warning",children:["A restore needs a decision: ",e.no_default_reason]}),
!k("snapshot")&&o("p",{class:"soft",children:"Taking a backup requires the snapshot permission."}),!k("backup")&&o("p",{class:"soft",children:"Listing and verif\
ying backups, and point-in-time recovery, require the backup permission."}),t&&!D.value&&o("p",{class:"error",role:"alert",children:t})]})}async function ga(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");let n=t[0]===31&&t[1]===139,r=new TextDecoder().
decode(n?await Du(e):t);if(r.startsWith("PGDMP")||r.startsWith("toc.dat\0")||n&&r.startsWith(`--
-- PostgreSQL`))throw new Error("This is a PostgreSQL dump, which SQLite cannot load. To migrate the database, see docs/guides/postgresql.md.");if(n)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(r==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error("This is neither a SQ\
Lite file nor SQL text.");return"SQL text"}async function Du(e){let t=e.stream().pipeThrough(new DecompressionStream("gzip")).getReader();try{let{value:n}=await t.
read();return await t.cancel(),n}catch{return}}var Mr=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function ba(e,t,n,r){return new Promise((s,i)=>{let a=new XMLHttpRequest;
a.open("POST",$t(n)),a.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain");for(let[c,d]of Object.entries(Go()))a.setRequestHeader(
c,d);let l=Date.now();a.upload.onprogress=({loaded:c,total:d})=>{let u=(Date.now()-l)*(d-c)/c/1e3,p=`${W(c)} of ${W(d)}, about ${F(u)} left`;r({text:p,fraction:c/
d,cancel:c<d?()=>a.abort():void 0})},a.upload.onload=()=>r({text:`Uploaded ${W(e.size)}. Validating\u2026`}),a.onerror=()=>i(new Error("The connection to the no\
de was lost. Check whether the data was restored before you retry.")),a.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),a.onload=()=>{
let c=a.responseText.trim();if(!Jo(a.status,a.getResponseHeader("content-type")))return i(Qo(a.status,c));let d=Ou(c);return d?i(new Error(d)):s()},a.send(e)})}
function Ou(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(r=>r.error)?.error}var Ar=({name:e,severity:t})=>t==="critical"&&/^(backup|archive)_/.test(e);function Iu(e){if(!e&&je.value)return{level:"",title:"This read replica has no backup\
 configuration.",text:"The voters manage automatic backups."};let t=L.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`\
Start each node with -auto-backup FILE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. \
Alternatively, run the command below from cron.${t?` The last backup was taken from this node at ${A(t)}.`:""}`};let n=Cs(e.upload_destination??""),r=e.upload_interval??
"",s=`The leader uploads a backup to ${n} every ${F(ho(r))}.`,{archive:i}=e;if(i?.last_error)return{level:"warn",title:`The log archive is behind${i.recoverable_until?
`: it ends at ${A(i.recoverable_until)}`:""}.`,text:`${i.last_error}. ${s}`};if(i?.recoverable_until&&!e.last_error){let u=(He()-Date.parse(i.recoverable_until))/
1e3;return{level:"",title:"Point-in-time recovery is available.",text:`You can restore to any time up to ${F(u)} ago. The leader archives every write to ${n}.`}}
let a=Date.parse(e.last_upload_time??"");if(e.last_error)return{level:"warn",title:`Backups need attention${a>0?`; the last successful backup was at ${A(a)}`:""}\
.`,text:`${e.last_error}. ${s}`};if(!(a>0))return{level:"warn",title:"No backup has been reported yet.",text:s};let l=(He()-a)/1e3,c=(L.value?.store.raft?.applied_index??
0)-Number(e.last_index??0),d=c>0?`${E(c,"log entry has","log entries have")} been written since the last backup.`:"Nothing has been written since the last backu\
p.";return{level:e.overdue?"warn":"",title:`Backed up ${F(l)} ago.`,text:`${s} ${d}`}}function jt({group:e,label:t,description:n,onChange:r,...s}){return o("lab\
el",{class:"choice",children:[o("input",{...e?{type:"radio",name:e}:{type:"checkbox"},...s,onChange:i=>r(i.currentTarget.checked)}),o("b",{children:t}),o("span",
{children:n})]})}function qu({tables:e,setTables:t}){return o("fieldset",{class:"tables",children:[o("legend",{children:"Only these tables"}),(I.value?.tables??
[]).filter(n=>n.type==="table").map(({name:n})=>o("label",{children:[o("input",{type:"checkbox",checked:e.includes(n),onChange:r=>t(r.currentTarget.checked?[...e,
n]:e.filter(s=>s!==n))})," ",n]}))]})}function Uu(){let[e,t]=v("sqlite3"),[n,r]=v({vacuum:!1,deleteMode:!1,gzip:!1,local:!1}),[s,i]=v([]),a=m=>({checked:n[m],onChange:h=>r(
{...n,[m]:h})}),l=jn.value,c=[n.vacuum?"vacuum":n.deleteMode&&"fmt=delete"],d=["fmt=sql",s.length>0&&`tables=${s.map(encodeURIComponent).join()}`],u=[...e==="sq\
l"?d:c,n.gzip&&"compress",n.local&&"noleader"].filter(Boolean),p=`backup.${e}${n.gzip?".gz":""}`,f=`/db/backup${u.length?`?${u.join("&")}`:""}`;return o("sectio\
n",{children:[o("h2",{children:"Download"}),o(jt,{group:"format",label:"SQLite file",description:l?`${W(l)} on disk`:"",checked:e==="sqlite3",onChange:()=>t("sq\
lite3")}),o(jt,{group:"format",label:"SQL text",description:s.length>0?`only ${E(s.length,"table")}`:"all tables",checked:e==="sql",onChange:()=>t("sql")}),o("d\
etails",{children:[o("summary",{children:"More options"}),e==="sql"?o(qu,{tables:s,setTables:i}):o(w,{children:[o(jt,{label:"Vacuum",description:"smaller; needs\
 disk space for a second copy on the node",...a("vacuum")}),o(jt,{label:"DELETE journal mode",description:"can be opened from a read-only directory",...a("delet\
eMode"),checked:n.deleteMode||n.vacuum,disabled:n.vacuum})]}),o(jt,{label:"gzip",description:"decompress the file before you restore it",...a("gzip")}),o(jt,{label:"\
From this node",description:"bypasses the leader; may be missing the latest writes",...a("local")})]}),o("p",{children:o("button",{class:"main",onClick:()=>wn(f,
p),children:"Download"})})]})}function Bu(){let[e,t]=v(""),[n,r]=v(!1),s=O(null),i=N.value.length,a=(d,u)=>ue(`Upload ${d.name}`,async p=>(await ba(d,u,Mr(u,i),
p),U(),u==="SQL text"?`Executed ${d.name}.`:`Restored the database from ${d.name}.`)),l=async d=>{if(t(""),!!d)try{let u=await ga(d),p=i===1?"this node":i?`all ${i}\
 nodes`:"all nodes";j.value={title:u==="SQL text"?`Run ${d.name}?`:`Replace the database with ${d.name}?`,lines:[u==="SQL text"?`The script runs atomically on ${p}\
. The tables that it creates must not exist yet.`:`All current data will be overwritten on ${p}.`,...u==="SQLite file"?["If there is a -wal or -journal file nex\
t to this file, upload a copy made with the .backup command of sqlite3 instead."]:[],o(w,{children:[o("button",{class:"link",onClick:()=>wn("/db/backup","before\
.sqlite3"),children:"Download a backup of the current data"})," ","first."]})],request:{method:"POST",path:Mr(u,i),body:`@${d.name}`},confirmLabel:u==="SQL text"?
"Run script":"Replace",kind:"danger",run:async()=>{if(be.value)throw new Error("Wait until the running download or operation has ended.");a(d,u)}}}catch(u){t(u.
message)}};return o("section",{children:[o("h2",{children:"Restore from a file"}),o("div",{class:`upload drop ${n?"over":""}`,onDragOver:d=>{d.preventDefault(),
r(!0)},onDragLeave:()=>r(!1),onDrop:d=>{d.preventDefault(),r(!1),l(d.dataTransfer?.files[0])},children:[o("p",{children:[o("span",{class:"soft",children:"Drop a\
 SQLite file or SQL text here."}),o("button",{class:"plain",onClick:()=>s.current?.click(),children:"Choose a file\u2026"})]}),o("input",{ref:s,type:"file",hidden:!0,
"aria-label":"File to load",onChange:d=>{l(d.currentTarget.files?.[0]),d.currentTarget.value=""}})]}),e&&o("p",{class:"error",role:"alert",children:e}),o("p",{class:"\
soft",children:["Nothing changes until the file is fully uploaded and validated. It then replaces the database on"," ",i===1?"this node":i?`all ${T(i)} nodes`:"\
all nodes","."]})]})}function va(){$(()=>{U()},[]);let e=_r(Me.value.filter(Ar))??Iu(L.value?.auto_backups),t=L.value!==null&&!L.value.auto_backups,n=N.value.find(
s=>s.voter&&s.reachable),r=`quorlite backup download backup.sqlite3 --host ${$t("/").slice(0,-1)}`;return o("section",{class:"page backup",children:[o("div",{class:`\
headline ${e.level}`,children:o("div",{role:"status",children:[o("h1",{children:L.value?e.title:"Backup"}),o("p",{children:L.value&&o(_t,{text:e.text})}),Mt.value&&
o("p",{children:"Automatic backups and point-in-time recovery require the status permission."}),o($r,{health:e}),t&&je.value&&n&&o("p",{children:o("a",{href:we(
n,"#backup"),children:["Open this page on ",n.id]})}),t&&!je.value&&o("p",{class:"command",children:[o("code",{children:r}),o("button",{onClick:()=>V(r),children:"\
Copy"})]})]})}),L.value?.auto_backups&&(k("backup")?o(ha,{}):o(Lr,{listing:null})),o("div",{class:"pair",children:[k("backup")?o(Uu,{}):o("p",{class:"soft",children:"\
Downloading backups requires the backup permission."}),k("load")?o(Bu,{}):o("p",{class:"soft",children:"Restoring the database requires the load permission."})]})]})}var kn=200,We=x({}),Hu=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function zt(e){if(e.type!=="table")return[];let t=mn(
e),n=t.map(i=>e.columns.find(a=>a.name===i));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(i=>i?.notNull)?t.map(H):[Hu(e)]}function wt(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?oe(e):e instanceof he&&!Number.isFinite(Number(e))?e.text:(t.push(e),"?")}async function ya(e,t,n,r){let s=zt(
e),i=e.columns.map(g=>H(g.name)),a=n?.offset??0,l=s.length>0&&n?.direction==="newer",c=[],d=t.trim()?[`(${t}
)`]:[],u=g=>g.length===1?g[0]:`(${g.join(", ")})`;n&&s.length&&d.push(`${u(s)} ${l?">":"<"} ${u(n.key.map(g=>wt(g,c)))}`);let p=s.length?` ORDER BY ${s.map(g=>`${g}\
 ${l?"ASC":"DESC"}`).join(", ")}`:"",f=d.length?` WHERE ${d.join(" AND ")}`:"",m=`SELECT ${[...s,...i].join(", ")||"*"} FROM ${H(e.name)}${f}${p} LIMIT ${kn+1} \
OFFSET ${s.length?0:a}`,[h]=await De([{sql:m,values:c}],`&level=${r}`),y=(h?.rows??[]).map(g=>({key:g.slice(0,s.length),cells:g.slice(s.length)})),S=y.length>kn,
_=y.slice(0,kn);return l&&_.reverse(),{table:e,offset:a,rows:_,hasNewer:l?S:a>0,hasOlder:l||S}}async function Tn(e,t="",n=""){let r=t.trim()?` WHERE (${t}
)`:"",s=`&level=none${n&&`&db_timeout=${n}`}`,a=(await De([{sql:`SELECT count(*) FROM ${H(e.name)}${r}`}],s).catch(()=>[]))[0]?.rows[0]?.[0]??null;return ge(a)?
Number(a):null}var ae=x(new Map),Cn=new Set,Nr=(e=null,t=null)=>oe(e)===oe(t),_a=(e,t)=>JSON.stringify([e.name,...t.key.map(oe)]),En=(e,t)=>ae.value.get(_a(e,t)),Gt=e=>[...ae.
value.values()].filter(t=>t.table===e);function xt(e){let t=([r,s])=>Cn.has(e.id)||!Nr(s,e.seen.get(r)),n=new Map([...e.changes].filter(t));!e.isDeleted&&n.size===
0?Jt([e]):ae.value=new Map(ae.value).set(e.id,{...e,changes:n})}function Jt(e){let t=new Map(ae.value);for(let n of e)t.delete(n.id);ae.value=t}function wa(e,t,n){
let r=new Map(e.columns.map(({name:l},c)=>[l,t.cells[c]??null])),s=zt(e),i=En(e,t)??{id:_a(e,t),table:e.name,key:new Map(s.map((l,c)=>[l,t.key[c]??null])),isKeyRowid:s.
join()!==mn(e).map(H).join(),seen:r,changes:new Map,isDeleted:!1},a=new Map(i.seen);for(let l of n)i.changes.has(l)||a.set(l,r.get(l)??null);return{...i,seen:a}}
function Dr(e,t,n,r){let s=wa(e,t,[n]);xt({...s,changes:new Map(s.changes).set(n,r),isDeleted:!1})}function xa(e,t){let n=wa(e,t,e.columns.map(r=>r.name));xt({...n,
isDeleted:!n.isDeleted})}function To(e,t,n){let r=En(e,t)?.changes.get(e.columns[n]?.name??"");return r===void 0?t.cells[n]??null:r}var Co=e=>[...(e.isDeleted||
e.isKeyRowid?e.seen:e.changes).keys()];function Eo(e,t=wt){let n=[],s=(e.isDeleted?[]:[...e.changes]).map(([c,d])=>`${H(c)} = ${t(d,n)}`),i=[...e.key].map(([c,d])=>`${c}\
 = ${t(d,n)}`);for(let c of Co(e)){let d=e.seen.get(c)??null;typeof d=="string"?i.push(`${H(c)} IS ${t(d,n)} COLLATE BINARY`):e.key.has(H(c))||i.push(`${H(c)} I\
S ${t(d,n)}`)}let a=H(e.table);return{sql:`${e.isDeleted?`DELETE FROM ${a}`:`UPDATE ${a} SET ${s.join(", ")}`} WHERE ${i.join(" AND ")}`,values:n,rows:1}}var Ro=new Set([""]);function Pe(e,t=""){return Ro.add(t),`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`}var Sa=2,Fu=14,$o=104,Wu=[8,175];function ka({
slot:e,isAbove:t,related:n,isCentered:r}){let s=r?92:Wu[e]??0,i=s+$o/2+.5,a=r?i:e===0?116.5:171.5,[l,c,d]=t?[30,51,70]:[141,117,100],u=e===1&&!r;return o("a",{href:Pe(
n.table),children:[o("path",{d:`M${i} ${l}V${c}H${a}V${d}`}),o("circle",{cx:t?i:a,cy:t?30.5:100.5,r:"3"}),o("rect",{x:s+.5,y:t?.5:141.5,width:$o,height:"26",rx:"\
3"}),o("text",{x:s+$o/2,y:t?18:159,"text-anchor":"middle",children:n.table}),o("text",{class:"on",x:u?i-4:i+4,y:t?46:134,"text-anchor":u?"end":"start",children:n.
on})]})}function Ku({table:e}){let t=e.foreignKeys.map(c=>({table:c.table,on:c.from.join(", ")})),n=c=>c.table===e.name,r=(I.value?.tables??[]).flatMap(c=>c===e?
[]:c.foreignKeys.filter(n).map(d=>({table:c.name,on:d.from.join(", ")})));if(t.length+r.length===0)return o("p",{class:"soft first",children:"None."});if([e.name,
...[...t,...r].flatMap(c=>[c.table,c.on])].some(c=>c.length>Fu)||t.length>Sa||r.length>Sa)return o("ul",{class:"columns two",children:[t.map(c=>o("li",{children:[
o("b",{children:o(Z,{name:c.on})}),o("span",{children:["\u2192"," ",o("a",{href:Pe(c.table),children:o(Z,{name:c.table})})]})]})),r.map(c=>o("li",{children:[o("\
b",{children:o("a",{href:Pe(c.table),children:o(Z,{name:c.table})})}),o("span",{children:[c.on," \u2192 this table"]})]}))]});let[a,l]=[t.length?0:62,(r.length?
168:98)-(t.length?0:62)];return o("svg",{class:"relations",viewBox:`0 ${a} 288 ${l}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((c,d)=>o(
ka,{slot:d,isAbove:!0,related:c,isCentered:t.length===1})),r.map((c,d)=>o(ka,{slot:d,isAbove:!1,related:c,isCentered:r.length===1})),o("g",{class:"here",children:[
o("rect",{x:"92.5",y:"70.5",width:$o,height:"26",rx:"3"}),o("text",{x:"144",y:"88","text-anchor":"middle",children:e.name})]})]})}function Po({table:e}){let[t,n]=v(
!1),r=i=>{let a=e.columns.find(u=>u.name===i),l=e.foreignKeys.find(u=>u.from.includes(i)),c=e.indexes.some(u=>u.unique&&!u.isExplicit&&u.columns.length===1&&u.columns[0]===
i&&!a?.key);return[...[a?.key&&"primary key",a?.notNull&&!a.key&&"not null",c&&"unique",a?.generated&&"generated",a?.default&&`default ${a.default}`].filter(Boolean),
l&&`\u2192 ${l.table}`].filter(Boolean).join(", ")},s=e.indexes.filter(i=>i.isExplicit);return o("aside",{class:"structure","aria-label":`Structure of ${e.name}`,
tabIndex:0,children:[o("h2",{children:"Foreign keys"}),o(Ku,{table:e}),o("h2",{children:"Columns"}),o("ul",{class:"columns",children:e.columns.map(i=>o("li",{children:[
o("b",{children:o(Z,{name:i.name})}),o("span",{children:i.type}),o("span",{title:r(i.name),children:r(i.name)})]}))}),s.length>0&&o("h2",{children:"Indexes"}),o(
"ul",{class:"columns two",children:s.map(i=>o("li",{children:[o("b",{children:o(Z,{name:i.name})}),o("span",{children:[i.columns.join(", "),i.unique&&", unique"]})]}))}),
e.triggers.length>0&&o("h2",{children:"Triggers"}),o("ul",{class:"columns two",children:e.triggers.map(i=>o("li",{children:[o("b",{children:o(Z,{name:i.name})}),
o("span",{title:i.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(i.sql)?.[0].toLowerCase()??""})]}))}),o("p",{hidden:!e.
sql,children:o("button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&o(w,{children:[o("pre",{class:"\
create",children:e.sql}),o("button",{class:"plain",onClick:()=>V(e.sql),children:"Copy"})]})]})}function Ta({box:e,text:t,onChange:n,onClose:r}){let s=O(null),[i,a]=v(""),l=O(!1);ke(()=>{s.current?.focus(),s.current?.setSelectionRange(t.includes(`
`)?t.length:0,t.length)},[]);let c=()=>{l.current=!0,r()},d=()=>{if(!(l.current||!s.current))try{s.current.value!==t&&n(s.current.value),c()}catch(m){a(m.message)}},
u=m=>{m.stopPropagation(),m.key==="Escape"&&c(),!(m.key!=="Enter"||m.shiftKey||m.isComposing)&&(m.preventDefault(),d())},p=Math.min(innerWidth,Math.max(t.includes(
`
`)||i?320:120,e.width)),f=Math.max(0,Math.min(e.left,innerWidth-p));return o("div",{class:"cell-field",style:{left:`${f}px`,top:`${e.top}px`,width:`${p}px`},children:[
o("textarea",{ref:s,class:"mono","aria-label":"New value",style:{maxHeight:`min(30vh, ${innerHeight-e.top-4}px)`},defaultValue:t,spellcheck:!1,onKeyDown:u,onBlur:d}),
i&&o("p",{role:"alert",children:i})]})}var Ca="\u240D",Ea=e=>ie(e).replaceAll("\r",Ca);function Lo({name:e,type:t},n,r=null){let s=ie(r).includes("\r")?n.replaceAll(Ca,"\r"):n;if((/char|clob|text/.test(
t)||t===""&&typeof r=="string")&&!(r instanceof Uint8Array))return s;if(s.trim()==="")return null;let a=to(s);if(a===s&&/^(\w*int(eger)?\d*\b|real|floa|doub|dec|num|bool)/.
test(t))throw new Error(`Column ${e} needs a number, such as 12.5. To store text, enclose it in single quotes.`);return a}var Vu=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function $a({table:e,close:t}){let[n,r]=v({}),[s,i]=v(""),a=O(Ne()),l=e.
columns.filter(d=>!d.generated),c=async()=>{let d=l.filter(p=>n[p.name]),u=[];try{let p=d.map(h=>wt(Lo(h,n[h.name]??""),u)),f=d.length?`(${d.map(h=>H(h.name)).join(
", ")}) VALUES (${p.join(", ")})`:"DEFAULT VALUES",m=`INSERT INTO ${H(e.name)} ${f}`;te(`1 row inserted at log index ${T(await Dt([{sql:m,values:u}],a.current))}\
.`),t(),U()}catch(p){p instanceof Ae||(a.current=Ne()),i(p.message)}};return o(Ce,{label:`Insert a row into ${e.name}`,class:"insert",onClose:t,children:[o("h2",
{children:["Insert a row into ",o(Z,{name:e.name})]}),o("form",{onSubmit:d=>{d.preventDefault(),c()},children:[o("div",{class:"fields",children:l.map((d,u)=>o("\
label",{children:[o("code",{children:o(Z,{name:d.name})}),o("span",{class:"faint",children:d.type}),o("input",{autofocus:u===0,value:n[d.name]??"",placeholder:Vu(
d),autocomplete:"off",spellcheck:!1,onInput:p=>{r({...n,[d.name]:p.currentTarget.value}),a.current=Ne()}})]}))}),s&&o("p",{class:"error",role:"alert",children:s}),
o("button",{type:"button",class:"plain",onClick:t,children:"Cancel"}),o("button",{class:"write",children:"Insert row"})]})]})}function Ra(e,t){let n=new Set,r=new Set,s=new Set([e]);for(let a of s)for(let l of t)for(let c of l.foreignKeys)c.table===a&&(c.onDelete==="CASCADE"?(n.add(l.name),
s.add(l.name)):(c.onDelete==="SET NULL"||c.onDelete==="SET DEFAULT")&&r.add(l.name));let i=[];return n.size>0&&i.push(`deletes all related rows in ${Te([...n])}`),
r.size>0&&i.push(`resets the references in ${Te([...r])}`),i.length>0?`The delete cascades: it also ${i.join(", and ")}.`:""}var $n=x(new Map);function Qt(e,t){if(!t.isRunning&&!t.unconfirmed)for(let n of Gt(e))Cn.delete(n.id);$n.value=new Map($n.value).set(e,t)}function Pa(e){Qt(e,{}),
Jt(Gt(e)),U()}async function Or(e){let t=$n.value.get(e),{batch:n,key:r}=t?.unconfirmed??{batch:Gt(e),key:Ne()};if(!(t?.isRunning||n.length===0)){for(let s of n)
Cn.add(s.id);Qt(e,{isRunning:!0});try{let s=await Dt(n.map(i=>Eo(i)),r);n.forEach(ju),Qt(e,{}),te(`${E(n.length,"row")} changed at log index ${T(s)}.`)}catch(s){
let{message:i,cause:a}=s;if(s instanceof Ae)return Qt(e,{error:i,unconfirmed:{batch:n,key:r}});if(!(a==="condition_failed"&&await zu(n).catch(()=>!1)))return Qt(
e,{error:`${i}
No changes were saved.`});Qt(e,{})}await U()}}function ju(e){Cn.delete(e.id);let t=ae.value.get(e.id);!t||e.isDeleted&&t.isDeleted?Jt([e]):xt({...t,seen:new Map(
[...t.seen,...e.changes]),conflict:void 0})}async function zu(e){let t=e.map(s=>{let i=[],a=[...s.key].map(([c,d])=>`${c} = ${wt(d,i)}`).join(" AND ");return{sql:`\
SELECT ${Co(s).map(H).join(", ")} FROM ${H(s.table)} WHERE ${a}`,values:i}}),n=await De(t,"&level=weak"),r=!1;for(let[s,i]of e.entries()){let a=n[s]?.rows[0],l=Co(
i).map((u,p)=>[u,a?.[p]??null]),c=new Map(l.filter(([u,p])=>!Nr(p,i.seen.get(u)))),d=a?c.size>0?c:void 0:null;r||=d!==void 0,xt({...ae.value.get(i.id)??i,conflict:d})}
return r}function Gu({edit:e}){let{key:t,seen:n,changes:r,conflict:s,isDeleted:i}=e,a=()=>xt({...e,seen:new Map([...n,...s??[]]),conflict:void 0});return o("div",{class:"\
conflict",role:"group","aria-label":"Conflict",children:[o("div",{children:[o("b",{children:["Row ",[...t.values()].map(ie).join(", ")]})," ",!s&&"no longer exi\
sts.",[...s??[]].map(([l,c])=>o("div",{children:[l," was ",o("code",{children:oe(n.get(l)??null)})," and is now ",o("code",{children:oe(c)}),".",!i&&r.has(l)&&o(
w,{children:[" ","Your value is ",o("code",{children:oe(r.get(l)??null)}),"."]})]}))]}),s&&o("button",{class:"plain",onClick:a,children:"Keep my change"}),o("bu\
tton",{class:"plain",onClick:()=>Jt([e]),children:"Discard my change"})]})}function Mo({table:e}){$(()=>{let u=p=>{(p.ctrlKey||p.metaKey)&&p.key==="Enter"&&!document.
querySelector("dialog[open]")&&Or(e)};return addEventListener("keydown",u),()=>removeEventListener("keydown",u)},[e]);let t=Gt(e);if(t.length===0)return null;let n=t.
some(u=>u.conflict!==void 0),{isRunning:r,error:s=n&&"Another client has changed these rows. No changes were saved."}=$n.value.get(e)??{},i=t.reduce((u,p)=>u+(p.
isDeleted?0:p.changes.size),0),a=t.filter(u=>u.isDeleted).length,l=[i>0&&`${E(i,"cell")} changed`,a>0&&`${E(a,"row")} deleted`].filter(Boolean).join(", "),c=a>0&&
dt.value?Ra(e,I.value?.tables??[]):"",d=ze.value||D.value!==null;return o("section",{class:"pending","aria-label":"Unsaved changes",children:[o("header",{children:[
o("b",{children:[l," (unsaved)"]}),o("span",{class:"grow"}),o("button",{disabled:r,onClick:()=>Pa(e),children:"Discard"}),o("button",{class:"write",disabled:r||
d,onClick:()=>Or(e),children:[r?"Saving\u2026":`Save ${E(t.length,"row")}`," ",o("kbd",{children:"Ctrl \u21B5"})]})]}),c&&o("p",{class:"warning",role:"status",children:c}),
o("pre",{tabIndex:0,children:Bs(t.map(u=>`${Eo(u,oe).sql};`).join(`
`)).map((u,p)=>p%2===0?u:u.startsWith("'")?o("i",{children:u}):o("b",{children:u}))}),s&&o("p",{class:"error",role:"alert",children:s}),t.map(u=>u.conflict!==void 0&&
o(Gu,{edit:u})),o("p",{children:d?"Saving requires a reachable leader. Your changes are kept in this tab.":"All changes are saved together. If another client ha\
s changed the same values, nothing is saved."})]})}var Ju=64*1024;function La(e,t,n){let r=`DROP ${e.toUpperCase()} ${H(t)}`,s=ut([mt(),{sql:r}]),i=Ne();j.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The t\
able and ${n?`its ${E(n,"row")}`:"all its rows"} will be deleted on every node.`:"No rows are deleted.",...e==="table"?Zn():[],"You can get it back only by rest\
oring a backup."],request:{method:"POST",path:"/db/execute",type:"application/json",body:s},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,
run:async()=>{await Dt([{sql:r}],i),te(`Dropped ${t}.`),e!=="index"&&(location.hash="data"),await U()}}}function Qu({table:e,filter:t}){let[n,r]=v(!1),[s,i]=v(!1),
a=We.value[e.name],l=k("execute"),c=e.type==="view"?"view":"table",d=[{name:"Copy CREATE statement",run:()=>{V(e.sql)}},...l?e.indexes.filter(p=>p.isExplicit).map(
p=>({name:`Drop index ${p.name}\u2026`,red:!0,run:()=>La("index",p.name,null)})):[],...l?[{name:`Drop ${c}\u2026`,red:!0,run:()=>La(c,e.name,a)}]:[]],u=()=>vt(`\
SELECT ${e.columns.map(p=>H(p.name)).join(", ")}
FROM ${H(e.name)}${t?`
WHERE ${t}`:""}
LIMIT 100;`);return o("header",{children:[o("h1",{children:o(Z,{name:e.name})}),o("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:p=>location.
hash=Pe(p.currentTarget.value),children:I.value?.tables.map(p=>o("option",{children:p.name}))}),o("span",{class:"soft",children:[typeof a=="number"?E(a,"row"):e.
type==="table"?"":`${e.type}, read-only`,!l&&e.type==="table"&&" \xB7 editing requires the execute permission"]}),o("span",{class:"grow"}),l&&e.type==="table"&&
o(Xn,{}),l&&e.type==="table"&&o("button",{class:"plain",onClick:()=>i(!0),children:"Insert row"}),o("button",{class:"plain show-structure",onClick:()=>r(!0),children:"\
Structure"}),o("button",{class:"plain",onClick:u,children:"Query\u2026"}),o(Ee,{label:`Actions for ${e.name}`,class:"icon",actions:()=>d,children:o(no,{})}),s&&
o($a,{table:e,close:()=>i(!1)}),n&&o(Ce,{label:`Structure of ${e.name}`,onClose:()=>r(!1),children:[o(Po,{table:e}),o("form",{children:o("button",{type:"button",
class:"plain",onClick:()=>r(!1),children:"Close"})})]})]})}var Ir=e=>k("execute")&&zt(e).length>0;function Yu({page:e,onSelect:t}){let{table:n,rows:r}=e,[s,i]=v(
null),a=O(null),l=(u,p)=>{let[f,m,h]=[r[u],n.columns[p],a.current?.cellBox(u,p)];if(!f||!m||!h)return;let y=To(n,f,p),S=y instanceof Uint8Array&&y.length>Ju;!Ir(
n)||m.generated||S?Ge.value=ie(y):i({box:h,text:Ea(y),onChange:_=>Dr(n,f,m.name,Lo(m,_,f.cells[p]))})},c={columns:n.columns.map(u=>u.name),numbered:!1,label:`Ro\
ws of ${n.name}`,value:(u,p)=>r[u]?To(n,r[u],p):null,mark:(u,p)=>{let f=r[u]&&En(n,r[u]);return f?p<0?`changed ${f.isDeleted?"removed":""}`:f.changes.has(n.columns[p]?.
name??"")?"edited":"":""},link:(u,p)=>{let f=n.columns[p]?.name??"",m=n.foreignKeys.find(y=>y.from.length===1&&y.from[0]===f);if(!m||!r[u])return;let h=oe(To(n,
r[u],p));return Pe(m.table,`${H(m.to[0]??"rowid")} = ${h}`)},selected:t,open:l,clear:(u,p)=>{let[f,m]=[r[u],n.columns[p]];f&&m&&!m.generated&&Ir(n)&&Dr(n,f,m.name,
null)}},d=()=>{i(null),a.current?.element.focus()};return o(w,{children:[o(ro,{source:e,rows:r.length,version:ae.value,options:c,grid:u=>a.current=u}),s&&o(Ta,{
...s,onClose:d},s.box)]})}function Ma({table:e,filter:t}){let[n,r]=v(null),[s,i]=v(null),[a,l]=v(""),[c,d]=v(null),[u,p]=v(0);$(()=>{let g=!0;return ya(e,t,s,ze.
value?"none":"weak").then(C=>{g&&(r(C),p(0),l(""))},C=>g&&l(C.message)),()=>{g=!1}},[e,t,s]),$(()=>{t&&Tn(e,t,"1s").then(d)},[e,t]);let{rows:f=[],offset:m=0}=n??
{},h=g=>{let C=g==="older"?f.at(-1):f[0],b=g==="older"?m+f.length:Math.max(0,m-kn);i(C?{key:C.key,offset:b,direction:g}:null)},y=t?c:We.value[e.name],S=zt(e),_=f[u];
return o("div",{class:"table",children:[o(Qu,{table:e,filter:t}),o("form",{class:"where",onSubmit:g=>{g.preventDefault(),location.hash=Pe(e.name,new FormData(g.
currentTarget).get("filter"))},children:[o("code",{children:"WHERE"}),o("input",{class:"mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.
name??e.columns[0]?.name??"column"} = \u2026`,"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),a&&!D.value&&o("p",{class:"error",role:"alert",children:a}),
n&&f.length===0&&!a?o("p",{class:"result-body empty",children:t?"No matching rows.":"No rows yet."}):n?o(Yu,{page:n,onSelect:p}):o("p",{class:"result-body empty\
 soft delayed",children:a?"":"Loading\u2026"}),o("div",{class:"foot",children:[o("span",{role:"status",children:f.length>0&&`${T(m+1)}\u2013${T(m+f.length)}${typeof y==
"number"?` of ${T(y)}`:""}${S.length?`, sorted by ${S.join(", ")} descending`:""}`}),o("span",{class:"grow"}),n&&Ir(n.table)&&_&&o("button",{onClick:()=>xa(n.table,
_),children:[En(e,_)?.isDeleted?"Keep":"Delete"," row"," ",_.key.map(ie).join(", ").slice(0,40)]}),o("button",{disabled:!n?.hasNewer,onClick:()=>h("newer"),children:[
"\u2039 ",S.length?"Newer":"Previous"]}),o("button",{disabled:!n?.hasOlder,onClick:()=>h("older"),children:[S.length?"Older":"Next"," \u203A"]})]}),o(Mo,{table:e.
name})]})}var Xu="200ms";async function Zu({tables:e}){for(let t of e){if(I.value?.tables!==e||document.hidden||D.value)return;t.type==="table"&&(We.value={...We.value,[t.
name]:await Tn(t,"",Xu)})}}function ed({table:e}){let t=We.value[e.name];if(t===void 0)return null;if(t!==null)return o("span",{children:T(t)});let n=async()=>{
We.value={...We.value,[e.name]:await Tn(e)}};return o("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function td({tables:e,
selected:t}){let[n,r]=v(""),s=e.filter(c=>c.name.toLowerCase().includes(n.toLowerCase())),i=new Set([...ae.value.values()].map(c=>c.table)),a=c=>o("li",{children:[
o("a",{href:Pe(c.name),"aria-current":c===t?"true":void 0,class:i.has(c.name)?"edited":"",title:c.name,children:o(Z,{name:c.name})}),o(ed,{table:c})]}),l=s.filter(
c=>c.type==="view");return o("nav",{class:"list","aria-label":"Tables",children:[o("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-labe\
l":"Find a table",value:n,onInput:c=>r(c.currentTarget.value),onKeyDown:c=>{c.key==="Enter"&&s[0]&&(location.hash=Pe(s[0].name))}}),o("ul",{children:s.filter(c=>c.
type!=="view").map(a)}),l.length>0&&o("h2",{children:"Views"}),o("ul",{children:l.map(a)})]})}function nd({table:e,filter:t}){let[n,r]=v(Ro.has(t));if(n)return o(
Ma,{table:e,filter:t});let s=()=>location.replace(Pe(e.name));return o("div",{class:"table",children:o(Ce,{label:"Run the filter from this link?",onClose:s,children:[
o("h2",{children:"Run the filter from this link?"}),o("p",{children:o("code",{children:["WHERE ",t]})}),o("form",{children:[o("button",{type:"button",class:"pla\
in",onClick:s,autofocus:!0,children:"Cancel"}),o("button",{type:"button",class:"main",onClick:()=>{Ro.add(t),r(!0)},children:"Run filter"})]})]})})}var od=`CREA\
TE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function Aa({rest:e}){$(()=>{U()},[]),$(()=>{I.value&&Zu(I.value)},[I.value]);let[t="",n=""]=e,r=I.value;if(!k("query"))return o(Nt,{title:"Data",permission:"\
query"});if(!r)return o("section",{class:"page empty soft delayed",children:D.value?"":Ot.value||"Loading\u2026"});if(r.tables.length===0)return o("section",{class:"\
page empty",children:[Le()?"You may not read any table.":"No tables yet."," ",k("execute")&&!Le()&&o("button",{class:"link",onClick:()=>vt(od),children:"Create \
one"})]});let s=t?Zo(r.tables,t):r.tables[0];return o("section",{class:"page data",children:[o(td,{tables:r.tables,selected:s}),s?o(nd,{table:s,filter:n},`${s.name}\
/${n}`):o("div",{class:"table",children:[o("p",{class:"empty grow",children:["Table ",t," does not exist",Le()&&", or you may not read it","."," ",o("a",{href:"\
#data",children:"Show the tables."})]}),o(Mo,{table:t})]}),s&&o(Po,{table:s},s.name)]})}function rd(e){if(e.get("token"))return`Bearer ${e.get("token")}`;let t=new TextEncoder().encode(`${e.get("username")}:${e.get("password")}`);return`Basic ${btoa(
String.fromCharCode(...t))}`}function Na(){let[e,t]=v(!1);return o("form",{class:"login",method:"post",onSubmit:async r=>{r.preventDefault(),t(!0),await Ss(rd(new FormData(
r.currentTarget))).catch(s=>se.value={reason:s.message}),t(!1)},children:[o("h1",{children:"Log in"}),o("label",{children:["Username ",o("input",{name:"username",
autocomplete:"username",autocapitalize:"off",autofocus:!0})]}),o("label",{children:["Password ",o("input",{name:"password",type:"password",autocomplete:"current\
-password"})]}),o("label",{children:["Or an API token ",o("input",{name:"token",type:"password",autocomplete:"off",pattern:"[ -~]*"})]}),o("p",{role:"alert",children:!e&&
se.value?.reason}),o("button",{class:"main",disabled:e,children:"Log in"}),J.value?.user===null&&o("button",{type:"button",onClick:()=>se.value=null,children:"C\
ancel"})]})}function Da(){let e=J.value?.user;if(!e)return!["query","execute","status","backup","load","leader-ops","remove"].every(k)?o("button",{onClick:()=>se.
value={reason:""},children:"Log in"}):null;let t=Be.value?{name:"Log out",run:ks}:{name:"Log in as another user",run:()=>se.value={reason:""}};return o(Ee,{label:`\
Logged in as ${e}`,class:"user",actions:()=>[t],children:[o("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[o("circle",{cx:"8",cy:"5",r:"2.8"}),o("pat\
h",{d:"M2.5 14.5a5.5 4.5 0 0 1 11 0"})]}),o("span",{children:e})]})}var sd={open:"A transaction is open.",failed:"The transaction failed. None of its changes were committed.",unknown:"The outcome of the commit is unknown."};function Oa(){
let e=K.value;if(!e)return null;let t=(n,r)=>o("button",{class:"plain",disabled:ye.value!==null,onClick:()=>vi(r),children:n});return o("div",{class:"banner ope\
ration transaction",role:"status",children:[o("p",{children:sd[e.status]}),e.status==="open"&&t("Commit","COMMIT"),e.status==="unknown"?t("Repeat the commit",e.
commit.sql):t("Roll back","ROLLBACK")]})}var qr="theme",id="(prefers-color-scheme: dark)",Ia=()=>matchMedia(id).matches?"dark":"light";function ad(){document.documentElement.dataset.theme=localStorage.
getItem(qr)??Ia()}function Ao(){let e=document.documentElement.dataset.theme==="dark"?"light":"dark";e===Ia()?localStorage.removeItem(qr):localStorage.setItem(qr,e),ad()}var de=x(""),Yt=(e,t)=>({name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function ld(){let e=I.value?.tables??[],t=N.value.filter(n=>n.id!==
P.value&&n.api_addr);return[Yt("Cluster","C"),Yt("Query","Q"),Yt("Data","D"),Yt("Statements","S"),Yt("Events","E"),Yt("Backup","B"),...e.map(({name:n,type:r})=>({
name:n,kind:r,go:()=>location.hash=`data/${encodeURIComponent(n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign(we(n))})),...k("snapshot")?[{name:"\
Check consistency\u2026",kind:"action",go:bo},{name:"Compact log\u2026",kind:"action",go:vo}]:[],{name:"Toggle theme",kind:"action",go:Ao},{name:"Keyboard short\
cuts",kind:"action",keys:"?",go:()=>de.value="shortcuts"}]}function qa(){return de.value==="palette"?o(cd,{}):null}function cd(){let[e,t]=v(""),[n,r]=v(0);$(()=>{
I.value??U()},[]);let s=ld().filter(({name:l})=>l.toLowerCase().includes(e.toLowerCase())).slice(0,9),i=l=>{de.value="",l?.go()},a=l=>{let c={ArrowDown:1,ArrowUp:-1}[l.
key];c&&(l.preventDefault(),r((n+c+s.length)%Math.max(1,s.length))),l.key==="Enter"&&(l.preventDefault(),i(s[n]))};return o(Ce,{label:"Go to",class:"finder",onClose:()=>de.
value="",children:[o("input",{class:"find-field",placeholder:"Search pages, tables, nodes and actions","aria-label":"Go to",role:"combobox","aria-expanded":"tru\
e","aria-controls":"found","aria-activedescendant":s[n]?`found-${n}`:void 0,autofocus:!0,value:e,onInput:l=>{t(l.currentTarget.value),r(0)},onKeyDown:a}),o("ul",
{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:s.map((l,c)=>o("li",{id:`found-${c}`,role:"option","aria-selected":c===n,onClick:()=>i(
l),children:[l.name,o("span",{children:l.kind}),l.keys&&o("kbd",{children:l.keys})]}))})]})}var ud=[["G then C, Q, D, S, E, B","Cluster, Query, Data, Statements\
, Events, Backup"],["Ctrl K","go to a page, table, node or action"],["/","focus the search or filter field"],["Ctrl \u21B5","run the statement, or save edits"],
["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","recall previous queries"],["arrows, Home, End","move in a table"],["\u21B5","edit a ce\
ll, or show its full value"],["\u21E7 \u21B5","insert a line break into a cell"],["Del","set a cell to NULL"],["Ctrl C","copy a cell"],["Esc","close a dialog, o\
r leave the table"]];function Ua(){return de.value!=="shortcuts"?null:o(Ce,{label:"Keyboard shortcuts",onClose:()=>de.value="",children:[o("h2",{children:"Keybo\
ard shortcuts"}),o("p",{class:"soft",children:"Ctrl is \u2318 on a Mac."}),o("dl",{class:"keys",children:ud.map(([e,t])=>o("div",{children:[o("dt",{children:o("\
kbd",{children:e})}),o("dd",{children:t})]}))}),o("form",{onSubmit:e=>{e.preventDefault(),de.value=""},children:o("button",{class:"plain",autofocus:!0,children:"\
Close"})})]})}var dd={c:"cluster",q:"query",d:"data",s:"statements",e:"events",b:"backup"},md=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input\
, textarea, select")||t.isContentEditable)};function Ba(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),
de.value=de.value==="palette"?"":"palette";return}if(md(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=dd[t.key];if(e===
"g"&&n)location.hash=n;else if(t.key==="?")de.value="shortcuts";else if(t.key==="/"){let r=document.querySelector("main [data-search]");r&&t.preventDefault(),r?.
focus()}e=t.key})}var Ur={cluster:ra,query:Ei,data:Aa,statements:Ri,events:As,backup:va},Ze=B(()=>J.value!==null&&!se.value),Ha=x(location.hash.slice(1));addEventListener("hashch\
ange",()=>Ha.value=location.hash.slice(1));function pd(e){try{return decodeURIComponent(e)}catch{return e}}function fd(){let[e="",...t]=Ha.value.split("/"),n=Mt.
value&&k("query")?"data":"cluster";return{name:Object.hasOwn(Ur,e)?e:n,rest:t.map(pd)}}async function hd(){Ge.value=await(await G("/licenses")).text()}function gd(){
let e=D.value?"unreachable":an.value?"removed":L.value&&!Q.value?"no leader":"",t=e||(at.value?"leader":je.value?"read replica":"follower"),n=()=>[...N.value.filter(
r=>r.id!==P.value&&r.api_addr).map(r=>({name:`Open ${r.id}'s console`,href:we(r,location.hash)})),{name:`Version ${L.value?.build.version.replace(/^v/,"")}`,run:hd}];
return P.value?o(Ee,{label:`This console is served by ${P.value}, ${t}. Open another node's console`,class:`here ${e?"bad":at.value?"is-leader":""}`,actions:n,children:[
o("b",{children:P.value})," ",o("i",{children:t})]}):null}function bd({name:e}){return o("header",{class:"top",children:[o("a",{class:"brand",href:"#cluster",children:[
o("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[o("path",{class:"lead",d:"M3 4.5h11"}),o("path",{d:"M6 9h8M1 13.5h13"}),o("path",{d:"M15.5 1v16"})]}),
o(Li,{})]}),o("nav",{class:"pages","aria-label":"Pages",hidden:!Ze.value,children:Object.keys(Ur).map(t=>o("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,
children:t.replace(/^./,n=>n.toUpperCase())}))}),o(gd,{}),Ze.value&&o(Da,{}),o("button",{class:"find",hidden:!Ze.value,onClick:()=>de.value="palette",children:[
"Go to\u2026 ",o("kbd",{children:"Ctrl K"})]}),o("button",{class:"icon","aria-label":"Toggle theme",onClick:Ao,children:o("svg",{viewBox:"0 0 16 16","aria-hidde\
n":"true",children:[o("circle",{cx:"8",cy:"8",r:"6.2"}),o("path",{class:"fill",d:"M8 1.8a6.2 6.2 0 0 1 0 12.4z"})]})})]})}function vd({name:e}){let t=_o(Me.value.
filter(n=>e!=="backup"||!Ar(n)));return e==="cluster"&&Ze.value||t.level!=="critical"?null:o("p",{class:"banner",role:"status",children:[o("b",{children:t.title}),
" ",o(_t,{text:t.text})," ",o(wo,{page:t.page}),t.showOtherConsoles&&o(Er,{})]})}function yd(){let{name:e,rest:t}=fd(),n=Ur[e];return o(w,{children:[o("a",{class:"\
skip",href:"#main",onClick:r=>{r.preventDefault(),document.querySelector("main")?.focus()},children:"Skip to content"}),o(bd,{name:e}),o(vd,{name:e}),Ze.value&&
o(Oa,{}),Ze.value&&o(Xs,{}),o("main",{id:"main",tabIndex:-1,children:[se.value&&o(Na,{}),Ze.value&&o(n,{rest:t})]}),o("p",{class:"toast",role:It.value?.role??"s\
tatus",hidden:!It.value,children:It.value?.text}),Ze.value&&[o(Ks,{}),o(Vs,{}),o(qa,{})],o(Ua,{}),o(Gs,{})]})}fe(()=>{let e=_o(),t=e.level?e.title.replace(/\.$/,
""):Q.value?`${Q.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});Ba();vr();Ls();addEventListener("beforeunload",e=>{let t=K.value!==
null&&K.value.status!=="failed";(ae.value.size>0||t||be.value)&&e.preventDefault()});var Br=document.createElement("div");Br.id="app";document.body.append(Br);es(
o(yd,{}),Br);
