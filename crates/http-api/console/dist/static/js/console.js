var C,kr,Ln,Re,$n,Wt,Cr,Vt,Tr,Nn,Rn,Ms,ht=Symbol.for("pv"),Gt={},Qt=[],Ps=/^m(i|n|o|s|text|space)$/,$r=Array.isArray,Mn=Qt.slice,He=Object.assign;function Ue(e){
e&&e.parentNode&&e.remove()}function Rr(e,t,n){var r,s,a,i={},l=arguments.length;for(a in t)a=="key"?r=t[a]:a=="ref"&&typeof e!="function"?s=t[a]:i[a]=t[a];return l>
2&&(i.children=l>3?Mn.call(arguments,2):n),mt(e,i,r,s,null)}function mt(e,t,n,r,s){var a={type:e,props:t,key:n,ref:r,__k:null,__:null,__b:0,__e:null,__c:null,constructor:ht,__v:s||++kr,__i:-1,__u:0};return!s&&C.vnode&&C.
vnode(a),a}function S(e){return e.children}function rt(e,t){this.props=e,this.context=t,this.__g=0}function Be(e,t){if(t!=null){for(var n;t<e.__k.length;t++)if((n=e.__k[t])&&
n.__e)return n.__e;if(typeof e.type!="function"||e.props.__P)return null}return e.__&&Be(e.__,e.__i+1)}function Sr(e){(8&e.__g||(e.__g|=8,Re.push(e),Wt++))&&$n==
C.debounceRendering||(($n=C.debounceRendering)||queueMicrotask)(Lr)}function Lr(){try{for(var e,t,n,r,s,a,i,l=1;Re.length;)if(C.__k&&C.__k(),Re.length>l&&Re.sort(
Cr),e=Re.shift(),l=Re.length,e&&8&e.__g&&(s=e.__P)&&(r=(t=e.__v).__e,a=[],i=[],(n=He({constructor:ht},t)).__v=t.__v+1,C.vnode&&C.vnode(n),Pn(s,n,t,e.__n,s.namespaceURI,
32&t.__u?[r]:null,a,r||Be(t),32&t.__u,i),n.__v=t.__v,n.__.__k[n.__i]=n,Ar(a,n,i),t.__=t.__e=null,n.__e!=r))for(;(n=n.__)&&n.__c&&!n.props.__P;)n.__e=null,n.__k.
some(function(u){return u&&(n.__e=u.__e)})}finally{(Wt=Re.length)&&($n||queueMicrotask)(Lr)}}function Nr(e,t,n,r,s,a,i,l,u,f,c){var p,m,d,h,g,v,b,E=r.__k||Qt;for($r(
t)||(t=[t]),u=As(n,t,E,u,v=t.length),p=0;p<v;p++)(d=n.__k[p])!=null&&(m=~d.__i&&E[d.__i]||Gt,d.__i=p,b=Pn(e,d,m,s,a,i,l,u,f,c),h=d.__e,(m.ref!=d.ref||8&m.__u)&&
(m.ref&&An(m.ref,null,d,m),d.ref&&c.push(d.ref,d.__c||h,d)),g=g||h,!(4&d.__u)||d.__v&&u&&u==m.__e&&typeof d.type=="function"?typeof d.type=="function"&&b!==void 0?
u=b:h&&(u=h.nextSibling):u=Mr(d,u,e,!m.__v),m.__&&(m.__=m.__e=null),d.__u&=-21);return n.__e=g,u}function As(e,t,n,r,s){var a,i,l,u,f,c,p,m,d,h=n.length,g=h,v=0,
b=0,E=e.__k=Array(s);for(a=0;a<s;a++)(i=t[a])!=null&&typeof i!="boolean"&&typeof i!="function"?(typeof i!="object"||i.constructor===String?i=E[a]=mt(null,i):$r(
i)?i=E[a]=mt(S,{children:i}):i.constructor===ht&&i.__b?i=E[a]=mt(i.type,i.props,i.key,i.ref,i.__v):E[a]=i,u=a+v,i.__=e,i.__b=e.__b+1,l=null,~(f=i.__i=qs(i,n,u,g))&&
(g--,(l=n[f])&&(l.__u|=2)),l&&l.__v?(i.__u|=16,f==u-1?v--:f==u+1?v++:f!=u&&(f>u?v--:v++,b=1)):(~f||(s>h?v--:s<h&&v++),typeof i.type!="function"&&(i.__u|=4))):E[a]=
null;if(b){for(c=[],p=[],a=0;a<s;a++)if((i=E[a])&&16&i.__u){for(v=0,m=c.length;v<m;)c[d=v+m>>1]<i.__i?v=d+1:m=d;c[v]=i.__i,p[a]=v+1}for(v=c.length;a--;)p[a]&&(p[a]==
v?v--:E[a].__u|=4)}if(g)for(a=0;a<h;a++)!(l=n[a])||2&l.__u||(l.__e==r&&(r=Be(l)),qn(l,l));return r}function Mr(e,t,n,r){var s,a,i,l,u;if(typeof e.type=="functio\
n"){if(e.props.__P)return t;if(s=e.__k)for(a=0;a<s.length;a++)(i=s[a])&&(i.__=e,t=Mr(i,t,n,!1));return t}for(t&&!t.parentNode&&(t=Be(e))&&!t.parentNode&&(t=null),
l=e.__e,u=t;u&&u.nodeType==8;)u=u.nextSibling;for(l!=u&&(!r&&n.moveBefore&&l.parentNode?n.moveBefore(l,t):n.insertBefore(l,t||null)),t=l;(t=t&&t.nextSibling)&&t.
nodeType==8&&!t.data.startsWith("$s"););return t}function qs(e,t,n,r){var s,a=e.key,i=e.type,l=t[n],u=l&&!(2&l.__u);if(l===null&&a==null||u&&a==l.key&&i==l.type)return n;if(r>(u?1:0)){for(s=n-1;s>=0;s--)if((l=
t[s])&&!(2&l.__u)&&a==l.key&&i==l.type)return s;for(s=n+1;s<t.length;s++)if((l=t[s])&&!(2&l.__u)&&a==l.key&&i==l.type)return s}return-1}function Er(e,t,n){n==null&&
(n=""),t[0]=="-"?e.setProperty(t,n):e[t]=n}function jt(e,t,n,r,s){var a,i;if(t=="style")if(typeof n=="string")e.style.cssText=n;else{if(typeof r=="string"&&(e.style.
cssText=r=""),r)for(t in r)n&&t in n||Er(e.style,t);if(n)for(t in n)r&&n[t]===r[t]||Er(e.style,t,n[t])}else if(t[0]=="o"&&t[1]=="n")typeof n!="function"&&(n=null),
(e.__e||(e.__e={}))[t]=n,n&&typeof r=="function"||(i=Rn[t]||(Rn[t]=Ds(t)),(e.__a||(e.__a={}))[t]=Nn,a=t!=(t=t.replace(Tr,"$1")),(t=t.slice(2))[0]<"a"&&(t=t.toLowerCase()),
n?e.addEventListener(t,i,a):e.removeEventListener(t,i,a));else{if(s=="http://www.w3.org/2000/svg")t=t.replace(/xlink(H|:h)/,"h").replace(/sName$/,"s");else if(t!=
"width"&&t!="height"&&t!="href"&&t!="list"&&t!="form"&&t!="tabIndex"&&t!="download"&&t!="rowSpan"&&t!="colSpan"&&t!="role"&&t!="popover"&&t in e)try{return void(e[t]=
n??"")}catch{}if(typeof n=="function")return;n==null||n===!1&&t[4]!="-"?e.removeAttribute(t):e.setAttribute(t,t=="popover"&&n==1?"":n)}}function Ds(e){return function(t){
var n=this.__e;if(n){if(n=n[e],t[Vt]==null)t[Vt]=Nn++;else if(t[Vt]<this.__a[e])return;return n(C.event?C.event(t):t)}}}function Pn(e,t,n,r,s,a,i,l,u,f){var c,p,
m,d,h,g,v,b,E,M,R,D,k,B,ee,Ft,te,we,w=t.type;if(t.constructor!==ht)return null;128&n.__u&&(u=32&n.__u,c=n.__c.__z)&&(t.__u|=u,p=a=[],c.nodeType==8?l=Kt(c,a):a.push(
c),l=a[0]||l),(c=C.__b)&&c(t);e:if(typeof w=="function"){m=i.length;try{if(b=t.props,E=(c=w.prototype)&&c.render,M=(c=w.contextType)&&r[c.__c],R=c?M?M.props.value:
c.__:r,(d=n.__c)?(t.__c=d,2&d.__g&&(d.__g|=1)):(E?t.__c=d=new w(b,R):(t.__c=d=new rt(b,R),d.constructor=w,d.render=Is),M&&M.sub(d),d.state||(d.state={}),d.__n=r,
d.__g|=8,d.__h=[],d.__k=[]),E&&(d.__s||(d.__s=d.state),w.getDerivedStateFromProps&&(d.__s==d.state&&(d.__s=He({},d.__s)),He(d.__s,w.getDerivedStateFromProps(b,d.
__s)))),h=d.props,g=d.state,d.__v=t,n.__c){if(b!==h&&E&&!w.getDerivedStateFromProps&&d.componentWillReceiveProps&&d.componentWillReceiveProps(b,R),t.__v==n.__v&&
!(8&d.__g)||!(4&d.__g)&&d.shouldComponentUpdate&&d.shouldComponentUpdate(b,d.__s,R)===!1){t.__v!=n.__v&&(d.props=b,d.state=d.__s,d.__g&=-9),t.__e=n.__e,t.__k=n.
__k,t.__k.some(function(x){x&&(x.__=t)}),Qt.push.apply(d.__h,d.__k),d.__k=[],d.__h.length&&i.push(d),l=Be(n);break e}d.componentWillUpdate&&d.componentWillUpdate(
b,d.__s,R),E&&d.componentDidUpdate&&d.__h.push(function(){d.componentDidUpdate(h,g,v)})}else E&&!w.getDerivedStateFromProps&&d.componentWillMount&&d.componentWillMount(),
E&&d.componentDidMount&&d.__h.push(d.componentDidMount);d.context=R,d.props=b,d.__P=e,d.__g&=-5,D=C.__r,k=E?1:25;do d.__g&=-9,D&&D(t),c=d.render(d.props,d.state=
d.__s,d.context);while(8&d.__g&&--k);E&&(Qt.push.apply(d.__h,d.__k),d.__k=[]),d.state=d.__s,d.getChildContext&&(r=He({},r,d.getChildContext())),E&&n.__c&&d.getSnapshotBeforeUpdate&&
(v=d.getSnapshotBeforeUpdate(h,g)),B=c&&c.type===S&&c.key==null?c.props.children:c,b.__P&&(c=l,s=(e=b.__P).namespaceURI,u=a=null,n.props&&n.props.__P!=e&&(n.__k.
some(function(x){x&&qn(x,x)}),n.__k=null),l=n.__k&&Be(n,0)),l=Nr(e,B,t,n,r,s,a,i,l,u,f),b.__P&&(t.__e=null,l=c),t.__u&=-161,p&&p.some(Ue),d.__h.length&&i.push(d),
1&d.__g&&(d.__g&=-4)}catch(x){if(i.length=m,t.__v=null,u||a)if(x&&x.then){if(t.__u|=128|u,a){for(~(te=a.indexOf(l||void 0))||(te=a.length);(we=a[te-1])&&we.nodeType==
8;)te--;for(;te<a.length;te++)if(we=a[te])if(a[te]=null,ee){if(we==Ft)break}else{if(we.nodeType!=8)break;we.data.startsWith("$s")&&(Ft=Kt(ee=we))}}if(!ee){for(;l&&
l.nodeType==8&&l.nextSibling;)l=l.nextSibling;ee=l}(c=Kt(ee=t.__c.__z||(t.__c.__z=ee)))?(t.__e=ee,l=c):t.__e=l,l=l&&l.nextSibling}else a&&a.some(Ue);else t.__e=
n.__e;t.__k||(t.__k=n.__k||[]),t.__k.some(function(j){j&&(j.__=t)}),x&&x.then||Pr(t),(c=n.__c)&&c.__v!=t&&((t.__c=c).__v=t),C.__e(x,t,n)}}else l=t.__e=Os(n.__e,
t,n,r,s,a,i,u,f,e);return(c=C.diffed)&&c(t),l}function Kt(e,t){if(e&&e.nodeType==8&&e.data.startsWith("$s"))for(var n=1;e=e.nextSibling;){if(e.nodeType==8){if(e.
data.startsWith("$s"))n++;else if(e.data.startsWith("/$s")&&!--n)return e}t&&t.push(e)}}function Pr(e){e&&(e.__c&&(e.__c.__g|=4),e.__k&&e.__k.some(Pr))}function Ar(e,t,n){
for(var r=0;r<n.length;)An(n[r++],n[r++],n[r++]);C.__c&&C.__c(t,e),e.some(function(s){try{e=s.__h,s.__h=[],e.some(function(a){a.call(s)})}catch(a){C.__e(a,s.__v)}})}
function Os(e,t,n,r,s,a,i,l,u,f){var c,p,m,d,h,g,v,b,E=n.props||Gt,M=t.props,R=t.type;if(R=="svg"?s="http://www.w3.org/2000/svg":R=="math"?s="http://www.w3.org/\
1998/Math/MathML":s||(s="http://www.w3.org/1999/xhtml"),a){for(c=0;c<a.length;c++)if((h=a[c])&&(R?h.localName==R:h.nodeType==3)){e=h,a[c]=null;break}}if(!e){if(b=
f.ownerDocument||document,!R)return b.createTextNode(M);e=b.createElementNS(s,R,M.is?M:f),l&&(C.__m&&C.__m(t,a),l=!1),a=null}if(R){if(f=R=="template"&&e.content||
e,a=R=="textarea"&&M.defaultValue!=null?null:a&&Mn.call(f.childNodes),!l&&a)for(E={},c=0;c<e.attributes.length;c++)E[(h=e.attributes[c]).name]=h.value;for(c in E)
h=E[c],c=="dangerouslySetInnerHTML"?m=h:c=="children"||c in M||c=="value"&&"defaultValue"in M||c=="checked"&&"defaultChecked"in M||jt(e,c,null,h,s);for(c in M)h=
M[c],c=="children"?d=h:c=="dangerouslySetInnerHTML"?p=h:c=="value"?g=h:c=="checked"?v=h:l&&typeof h!="function"||E[c]===h||jt(e,c,h,E[c],s);p?(l||m&&(p.__html==
m.__html||p.__html==e.innerHTML)||(e.innerHTML=p.__html),t.__k=[]):(m&&(e.textContent=""),(R=="foreignObject"||s=="http://www.w3.org/1998/Math/MathML"&&Ps.test(
R))&&(s="http://www.w3.org/1999/xhtml"),Nr(f,d,t,n,r,s,a,i,a?a[0]:n.__k&&Be(n,0),l,u),a&&a.some(Ue)),l&&R!="textarea"||(c="value",R=="progress"&&g==null?e.removeAttribute(
c):g==null||g===e[c]&&(R!="progress"||g)||jt(e,c,g,E[c],s),c="checked",v!=null&&v!=e[c]&&jt(e,c,v,E[c],s))}else E===M||l&&e.data==M||(e.data=M);return e}function An(e,t,n,r){
try{typeof e=="function"?t?t.__x=e(t)||1:r&&(r=r.__c||r.__e)&&(t=r.__x)&&(r.__x=null,typeof t=="function"?t():e(null)):e.current=t}catch(s){C.__e(s,n)}}function qn(e,t,n){
var r,s,a,i;if(C.unmount&&C.unmount(e),!(r=e.ref)||r.current&&r.current!=e.__e||An(r,null,t,e),r=e.__c){if(r.componentWillUnmount)try{r.componentWillUnmount()}catch(l){
C.__e(l,t)}r.__P=r.__n=null}if(r=e.__k)for(i=0;i<r.length;i++)r[i]&&qn(r[i],t,typeof e.type!="function"||n&&!e.props.__P);n||((r=e.__c)&&(r=r.__z)&&(s=Kt(r,a=[]))&&
(r==e.__e&&a.some(Ue),Ue(s),Ue(r)),Ue(e.__e)),e.__e=e.__c=e.__=null}function Is(e,t,n){return this.constructor(e,n)}function qr(e,t){var n,r,s,a;C.__&&C.__(e,t),
t.nodeType==9&&(t=t.documentElement),r=(n=e&&32&e.__u)?null:t.__k,t.__k=mt(S,{children:[e]}),s=[],a=[],Pn(t,t.__k,r||Gt,Gt,t.namespaceURI,r?null:t.firstChild?Mn.
call(t.childNodes):null,s,r?r.__e:t.firstChild,n,a),Ar(s,t.__k,a),t.__k.props.children=null}C={__e:function(e,t,n,r){for(var s,a,i;t=t.__;)if((s=t.__c)&&(t=s.__v)&&!(1&s.__g)){s.__g|=4;try{if((i=(a=s.constructor)&&a.getDerivedStateFromError)&&s.setState(
a.getDerivedStateFromError(e)),s.componentDidCatch&&(s.componentDidCatch(e,r||{}),i=1),i&&8&s.__g)return void(s.__g|=2)}catch(l){e=l}}throw Wt=0,e}},kr=0,Ln=function(e){
return e!=null&&e.constructor===ht},rt.prototype.setState=function(e,t){var n=this.__s;n&&n!=this.state||(n=this.__s=He({},this.state)),typeof e=="function"&&(e=
e(He({},n),this.props)),e&&(He(n,e),this.__v&&(t&&this.__k.push(t),Sr(this)))},rt.prototype.forceUpdate=function(e){this.__v&&(this.__g|=4,e&&this.__h.push(e),Sr(
this))},rt.prototype.render=S,Re=[],Wt=0,Cr=function(e,t){return e.__v.__b-t.__v.__b},Vt=Symbol(),Tr=/(PointerCapture)$|Capture$/i,Nn=0,Rn={},Ms=0;var jr,ne,Dr,Dn=Object.is,vt=0,Vr=[],zt=[],V=C,Or=V.__r,Ir=V.diffed,Ur=V.__c,Hr=V.unmount;function Jt(e){var t=jr++;V.__h&&V.__h(ne,t,vt||e),vt=0;var n=ne.__H||
(ne.__H={__:[],__h:[]});return n.__[t]||(n.__[t]={})}function _(e){return vt=1,Us(Wr,e)}function Us(e,t,n){var r,s=Jt(2);return s.t=e,s.__c||(s.__=[n?n(t):Wr(void 0,
t),function(a){var i=(s.__N||s.__)[0],l=s.t(i,a);Dn(i,l)||(s.__N=[l,s.__[1]],s.__c.setState({}))}],s.__c=ne,ne.__f||(ne.__f=!0,ne.shouldComponentUpdate=(r=ne.shouldComponentUpdate,
function(a,i,l){var u=this.__H;if(!u)return!0;var f=!1,c=this.props!=a;if(u.__.some(function(m){m.__N&&(f=!0,Dn(m.__[0],m.__N[0])||(c=!0))}),r){var p=r.call(this,
a,i,l);return f?p||c:p}return!f||c}))),s.__}function P(e,t){var n=Jt(3);!V.__s&&In(n.__H,t)&&(n.__P=!0,n.__=e,n.u=t,ne.__H.__h.push(n))}function ve(e,t){var n=Jt(
4);!V.__s&&In(n.__H,t)&&(n.__P=!1,n.__=e,n.u=t,ne.__h.push(n))}function U(e){return vt=5,Fe(function(){return{current:e}},[])}function Fe(e,t){var n=Jt(7);return In(n.__H,t)&&(n.__=e(),n.__H=t),n.__}function Yt(e,t){return vt=8,Fe(function(){return e},t)}function Kr(e){for(var t,n=[],r=function(){try{gt(t)}catch(s){e?V.__e(s,{__:(t=t.__P)&&t.__v}):(t.__c=function(){throw s},n.push(t))}};t=zt.shift();)r();zt=n}function Hs(){
var e;do for(Kr(1);e=Vr.shift();){var t=e.__H;if(e.__P&&t)try{t.__h.some(gt),t.__h.some(On),t.__h=[]}catch(n){t.__h=[],V.__e(n,e.__v)}}while(zt.length)}V.__k=Kr,
V.__r=function(e){Or&&Or(e);var t=e.__c,n=t.__H;n&&(ne==t?t.__h=[]:(n.__h.some(gt),n.__h.some(On)),n.__h=[],n.__.some(function(r){r.__N&&(r.__=r.__N),r.u=r.__N=
void 0})),ne=t,jr=0},V.diffed=function(e){Ir&&Ir(e);var t=e.__c;t&&t.__H&&(t.__H.__h.length&&Fr(Vr.push(t)),t.__H.__.some(function(n){n.u&&(n.__H=n.u)})),ne=null},
V.__c=function(e,t){t.some(function(n){try{n.__h.some(gt),n.__h=n.__h.filter(function(r){return!r.__||On(r)})}catch(r){n.__h=[function(){throw r}]}}),Ur&&Ur(e,t)},
V.unmount=function(e){Hr&&Hr(e);var t,n,r=e.__c;r&&r.__H&&(r.__H.__.some(function(s){try{if(s.__P&&s.__c){if(n===void 0){for(n=e.__;n&&(!n.__c||!n.__c.__P);)n=n.
__;n=n&&n.__c}s.__P=n,Fr(zt.push(s))}else gt(s)}catch(a){t=a}}),r.__H=void 0,t&&V.__e(t,r.__v))};var Br=typeof requestAnimationFrame=="function";function Bs(e){
var t=function(){clearTimeout(n),Br&&cancelAnimationFrame(r),setTimeout(e)},n=setTimeout(t,35),r=Br&&requestAnimationFrame(t)}function Fr(e){e!=1&&Dr==V.requestAnimationFrame||
((Dr=V.requestAnimationFrame)||Bs)(Hs)}function gt(e){var t=e.__c;typeof t=="function"&&(e.__c=void 0,t())}function On(e){e.__c=e.__()}function In(e,t){return!e||
e.length!=t.length||t.some(function(n,r){return!Dn(n,e[r])})}function Wr(e,t){return typeof t=="function"?t(e):t}var Fs=Symbol.for("preact-signals");function tn(){if(xe>1)xe--;else{var e,t=!1;for((function(){var s=Zt;for(Zt=void 0;s!==void 0;){var a=s.S;if(a.v===s.v)for(var i=a.
t;i!==void 0;i=i.x)i.i===s.i&&(i.i=a.i);s=s.o}})();_t!==void 0;){var n=_t;for(_t=void 0,Xt++;n!==void 0;){var r=n.u;if(n.u=void 0,n.f&=-3,!(8&n.f)&&Qr(n))try{n.
c()}catch(s){t||(e=s,t=!0)}n=r}}if(Xt=0,xe--,t)throw e}}function Hn(e){if(xe>0)return e();Un=++js,xe++;try{return e()}finally{tn()}}var bt,A=void 0;function je(e){
var t=A,n=bt;A=void 0,bt=void 0;try{return e()}finally{A=t,bt=n}}var _t=void 0,xe=0,Xt=0,js=0,Un=0,Zt=void 0,en=0;function Gr(e){if(A!==void 0){var t=e.n;if(t===
void 0||t.t!==A)return t={i:0,S:e,p:A.s,n:void 0,t:A,e:void 0,x:void 0,r:t},A.s!==void 0&&(A.s.n=t),A.s=t,e.n=t,32&A.f&&e.S(t),t;if(t.i===-1)return t.i=0,t.n!==
void 0&&(t.n.p=t.p,t.p!==void 0&&(t.p.n=t.n),t.p=A.s,t.n=void 0,A.s.n=t,A.s=t),t}}function F(e,t){this.v=e,this.i=0,this.n=void 0,this.t=void 0,this.l=0,this.W=
t?.watched,this.Z=t?.unwatched,this.name=t?.name}F.prototype.brand=Fs;F.prototype.h=function(){return!0};F.prototype.S=function(e){var t=this,n=this.t;n!==e&&e.
e===void 0&&(e.x=n,this.t=e,n!==void 0?n.e=e:je(function(){var r;(r=t.W)==null||r.call(t)}))};F.prototype.U=function(e){var t=this;if(this.t!==void 0){var n=e.e,
r=e.x;n!==void 0&&(n.x=r,e.e=void 0),r!==void 0&&(r.e=n,e.x=void 0),e===this.t&&(this.t=r,r===void 0&&je(function(){var s;(s=t.Z)==null||s.call(t)}))}};F.prototype.
subscribe=function(e){var t=this;return Se(function(){var n=t.value;je(function(){return e(n)})},{name:"sub"})};F.prototype.valueOf=function(){return this.value};
F.prototype.toString=function(){return this.value+""};F.prototype.toJSON=function(){return this.value};F.prototype.peek=function(){var e=this;return je(function(){
return e.value})};Object.defineProperty(F.prototype,"value",{get:function(){var e=Gr(this);return e!==void 0&&(e.i=this.i),this.v},set:function(e){if(e!==this.v){
if(Xt>100)throw new Error("Cycle detected");(function(n){xe!==0&&Xt===0&&n.l!==Un&&(n.l=Un,Zt={S:n,v:n.v,i:n.i,o:Zt})})(this),this.v=e,this.i++,en++,xe++;try{for(var t=this.
t;t!==void 0;t=t.x)t.t.N()}finally{tn()}}}});function y(e,t){return new F(e,t)}function Qr(e){for(var t=e.s;t!==void 0;t=t.n)if(t.S.i!==t.i||!t.S.h()||t.S.i!==t.
i)return!0;return!1}function zr(e){for(var t=e.s;t!==void 0;t=t.n){var n=t.S.n;if(n!==void 0&&(t.r=n),t.S.n=t,t.i=-1,t.n===void 0){e.s=t;break}}}function Jr(e){
for(var t=e.s,n=void 0;t!==void 0;){var r=t.p;t.i===-1?(t.S.U(t),r!==void 0&&(r.n=t.n),t.n!==void 0&&(t.n.p=r)):n=t,t.S.n=t.r,t.r!==void 0&&(t.r=void 0),t=r}e.s=
n}function Ve(e,t){F.call(this,void 0,t),this.x=e,this.s=void 0,this.g=en-1,this.f=4}Ve.prototype=new F;Ve.prototype.h=function(){if(this.f&=-3,1&this.f)return!1;
if((36&this.f)==32||(this.f&=-5,this.g===en))return!0;if(this.g=en,this.f|=1,this.i>0&&!Qr(this))return this.f&=-2,!0;var e=A;try{zr(this),A=this;var t=this.x();
(16&this.f||this.v!==t||this.i===0)&&(this.v=t,this.f&=-17,this.i++)}catch(n){this.v=n,this.f|=16,this.i++}return A=e,Jr(this),this.f&=-2,!0};Ve.prototype.S=function(e){
if(this.t===void 0){this.f|=36;for(var t=this.s;t!==void 0;t=t.n)t.S.S(t)}F.prototype.S.call(this,e)};Ve.prototype.U=function(e){if(this.t!==void 0&&(F.prototype.
U.call(this,e),this.t===void 0)){this.f&=-33;for(var t=this.s;t!==void 0;t=t.n)t.S.U(t)}};Ve.prototype.N=function(){if(!(2&this.f)){this.f|=6;for(var e=this.t;e!==
void 0;e=e.x)e.t.N()}};Object.defineProperty(Ve.prototype,"value",{get:function(){if(1&this.f)throw new Error("Cycle detected");var e=Gr(this);if(this.h(),e!==void 0&&
(e.i=this.i),16&this.f)throw this.v;return this.v}});function be(e,t){return new Ve(e,t)}function Yr(e){var t=e.j;if(e.j=void 0,typeof t=="function"){xe++;var n=A;
A=void 0;try{t()}catch(r){throw e.f&=-2,e.f|=8,Bn(e),r}finally{A=n,tn()}}}function Bn(e){for(var t=e.s;t!==void 0;t=t.n)t.S.U(t);e.x=void 0,e.s=void 0,Yr(e)}function Vs(e){
if(A!==this)throw new Error("Out-of-order effect");Jr(this),A=e,this.f&=-2;try{8&this.f&&Bn(this)}finally{tn()}}function ot(e,t){this.x=e,this.j=void 0,this.s=void 0,
this.u=void 0,this.f=32,this.name=t?.name,bt&&bt.push(this)}ot.prototype.c=function(){var e=this.S();try{if(8&this.f||this.x===void 0)return;var t=this.x();typeof t==
"function"&&(this.j=t)}finally{e()}};ot.prototype.S=function(){if(1&this.f)throw new Error("Cycle detected");this.f|=1,this.f&=-9,Yr(this),zr(this),xe++;var e=A;
return A=this,Vs.bind(this,e)};ot.prototype.N=function(){2&this.f||(this.f|=2,this.u=_t,_t=this)};ot.prototype.d=function(){this.f|=8,1&this.f||Bn(this)};ot.prototype.
dispose=function(){this.d()};function Se(e,t){var n=new ot(e,t);try{n.c()}catch(s){throw n.d(),s}var r=n.d.bind(n);return r[Symbol.dispose]=r,r}var Xr,rn,nn,Ks=typeof window<"u"&&!!window.__PREACT_SIGNALS_DEVTOOLS__;var Zr=[];Se(function(){Xr=this.N})();function st(e,t){C[e]=t.bind(null,C[e]||function(){})}function yt(e){if(nn){var t=nn;nn=void 0,t()}nn=e&&e.S()}function eo(e){
var t=this,n=e.data,r=Gs(n);r.name="ReactiveDom",r.value=n;var s=Fe(function(){for(var l=t,u=t.__v;u=u.__;)if(u.__c){u.__c.__$f|=4;break}var f=be(function(){var d=r.
value.value;return d===0?0:d===!0?"":d||""}),c=be(function(){return!Array.isArray(f.value)&&!Ln(f.value)}),p=Se(function(){if(this.N=to,c.value){var d=f.value;l.
__v&&l.__v.__e&&l.__v.__e.nodeType===3&&(l.__v.__e.data=d)}}),m=t.__$u.d;return t.__$u.d=function(){p(),m.call(this)},[c,f]},[]),a=s[0],i=s[1];return a.value?i.
peek():i.value}eo.displayName="ReactiveTextNode";Object.defineProperties(F.prototype,{constructor:{configurable:!0,value:Rr(S,null).constructor},type:{configurable:!0,
value:eo},props:{configurable:!0,get:function(){var e=this;return{data:{get value(){return e.value}}}}},__b:{configurable:!0,value:1}});st("__b",function(e,t){if(yt(),
rn=void 0,typeof t.type=="string"){var n,r=t.props;for(var s in r)if(s!=="children"){var a=r[s];a instanceof F&&(n||(t.__np=n={}),n[s]=a,r[s]=a.peek())}}e(t)});
st("__r",function(e,t){if(e(t),t.type!==S){yt();var n,r=t.__c;r&&(r.__$f&=-2,(n=r.__$u)===void 0&&(r.__$u=n=(function(s,a){var i;return Se(function(){i=this},{name:a}),
i.c=s,i})((function(s){return function(){var a;Ks&&((a=this.y)==null||a.call(this)),s.__$f|=1,s.setState({})}})(r),typeof t.type=="function"?t.type.displayName||
t.type.name:""))),rn=r,yt(n)}});st("__e",function(e,t,n,r){yt(),rn=void 0,e(t,n,r)});st("diffed",function(e,t){yt(),rn=void 0;var n;if(typeof t.type=="string"&&
(n=t.__e)){var r=t.__np,s=t.props,a=n.U;if(a)for(var i in a){var l=a[i];l===void 0||r&&i in r||(l.d(),a[i]=void 0)}if(r){a||(a={},n.U=a);for(var u in r){var f=a[u],
c=r[u];f===void 0?(f=Ws(n,u,c,s),a[u]=f):f.o(c,s)}}}e(t)});function Ws(e,t,n,r){var s=t in e&&e.ownerSVGElement===void 0,a=y(n);return{o:function(i,l){a.value=i,
r=l},d:Se(function(){this.N=to;var i=a.value.value;r[t]!==i&&(r[t]=i,s?e[t]=i:i!=null&&(i!==!1||t[4]==="-")?e.setAttribute(t,i):e.removeAttribute(t))})}}st("unm\
ount",function(e,t){if(typeof t.type=="string"){var n=t.__e;if(n){var r=n.U;if(r){n.U=void 0;for(var s in r){var a=r[s];a&&a.d()}}}var i=t.__np;if(i){var l=t.props;
for(var u in i)l[u]=i[u]}t.__np=void 0}else{var f=t.__c;if(f){f.__$f|=8;var c=f.__$u;c&&(f.__$u=void 0,c.d())}}e(t)});st("__h",function(e,t,n,r){r<3&&(t.__$f|=2),
e(t,n,r)});rt.prototype.shouldComponentUpdate=function(e,t){if(this.__R)return!0;var n=this.__$u,r=n&&n.s!==void 0;for(var s in t)return!0;if(this.__f||typeof this.
u=="boolean"&&this.u===!0){var a=2&this.__$f;if(!(r||a||4&this.__$f)||1&this.__$f)return!0}else if(!(r||4&this.__$f)||3&this.__$f)return!0;for(var i in e)if(i!==
"__source"&&e[i]!==this.props[i])return!0;for(var l in this.props)if(!(l in e))return!0;return!1};function Gs(e,t){return Fe(function(){return y(e,t)},[])}var Qs=function(e){queueMicrotask(function(){queueMicrotask(e)})};function zs(){Hn(function(){for(var e;e=Zr.shift();)Xr.call(e)})}function to(){Zr.push(this)===1&&(C.requestAnimationFrame||Qs)(zs)}function no(e){let t=new Map;for(let n of e.split(`
`)){let r=n.lastIndexOf(" ");r>0&&!n.startsWith("#")&&t.set(n.slice(0,r),Number(n.slice(r+1)))}return t}function*on(e,t){for(let[n,r]of e)n===t?yield["",r]:n.startsWith(
`${t}{`)&&(yield[n.slice(t.length+1,-1),r])}var Fn=(e,t)=>new RegExp(`(?:^|,)${t}="((?:[^"\\\\]|\\\\.)*)"`).exec(e)?.[1]??"";function ro(e,t,n,r,s){let a=[];for(let[
f,c]of on(n,`${r}_bucket`)){if(!f.includes(s))continue;let p=Fn(f,"le"),m=c-(t.get(`${r}_bucket{${f}}`)??0);a.push([p==="+Inf"?1/0:Number(p),m])}a.sort((f,c)=>f[0]-
c[0]);let i=a.at(-1)?.[1]??0;if(i<=0)return NaN;let[l,u]=[0,0];for(let[f,c]of a){if(c>=i*e)return f===1/0?l:l+(f-l)*(i*e-u)/Math.max(1,c-u);[l,u]=[f,c]}return l}var Le=y(null),G=class extends Error{constructor(n,r){super(r);this.status=n}status},Ke=class extends Error{},Js={401:"Permission denied.",404:"This node does n\
ot support this operation.",503:"The node is overloaded or has no leader."};function jn(){let e=Le.value;if(!e)return{};let t=new TextEncoder().encode(`${e.name}\
:${e.password}`);return{authorization:`Basic ${btoa(String.fromCharCode(...t))}`}}async function K(e,t={}){let n;try{n=await fetch(e,{...t,headers:{"x-quorlite-\
console":"1",...jn(),...t.headers},credentials:Le.value?"omit":"same-origin",cache:"no-store"})}catch(s){throw t.signal?.aborted?s:new Ke("The node is unreachab\
le.")}if(n.ok)return n;let r=(await n.text().catch(()=>"")).trim();throw new G(n.status,r||Js[n.status]||`The node returned HTTP ${n.status}.`)}async function _e(e,t){
return(await K(e,t)).json()}async function*oo(e){let t=e.body?.pipeThrough(new TextDecoderStream).getReader();for(let n="";t;){let{value:r="",done:s}=await t.read(),
a=(n+r).split(`
`);if(n=s?"":a.pop()??"",yield*a.filter(i=>i!==""),s)return}}function sn(e,t={}){let n=s=>`'${s.replaceAll("'","'\\''")}'`,r=["curl"];return t.method&&r.push("-\
X",t.method),t.type&&r.push("-H",n(`Content-Type: ${t.type}`)),t.body!==void 0&&r.push("--data-binary",n(t.body)),[...r,n(new URL(e,location.href).href)].join("\
 ")}function Ys(e,t,n){let{execute_duration_buckets:r,follower_lag_entries:s,resident_memory_bytes:a,raft_is_leader:i,...l}=e,u=new Map(Object.entries(l).map(([c,p])=>[
`quorlite_${c}`,p]));u.set("at",n).set("process_resident_memory_bytes",a).set("quorlite_raft_is_leader",Number(i));for(let[c,p]of s)u.set(`quorlite_raft_followe\
r_lag_entries{follower="${c}"}`,p);let f=0;return r.forEach((c,p)=>{f+=c;let m=t[p];u.set(`quorlite_request_duration_seconds_bucket{operation="execute",le="${m===
void 0?"+Inf":m/1e6}"}`,f)}),u}async function so(){let{step_s:e,bounds_us:t,samples:n}=await _e("/quorlite/history"),r=Date.now()/1e3;return n.map((s,a)=>Ys(s,t,
r-(n.length-1-a)*e))}var at=3,ce=300,Xs=5,ao=(e,t)=>[...on(e,t)].reduce((n,[,r])=>n+r,0);function Vn(e){let t=e.at(-1),n=e.at(-2),r=e.at(-1-Xs)??e[0],s={writes:NaN,reads:NaN,p50:NaN,
p99:NaN,lag:{},log:NaN,database:NaN,memory:NaN};if(!t)return s;let a=d=>d?.get("at")??0,[i,l]=n&&a(t)-a(n)<at/2?[n,e.at(-3)]:[t,n],u=d=>{let h=l?ao(i,d)-ao(l,d):
NaN;return h<0?NaN:h/(a(i)-a(l))},f=d=>r&&r!==t?ro(d,r,t,"quorlite_request_duration_seconds",'operation="execute"')*1e3:NaN,c=t.get("quorlite_raft_is_leader")===
1,p=(t.get("quorlite_raft_committed_index")??NaN)-(t.get("quorlite_raft_applied_index")??NaN),m=[...on(t,"quorlite_raft_follower_lag_entries")].filter(([,d])=>!Number.
isNaN(d));return{writes:u("quorlite_applied_entries_total"),reads:u("quorlite_reads_total"),p50:c?f(.5):NaN,p99:c?f(.99):NaN,lag:c?Object.fromEntries(m.map(([d,
h])=>[Fn(d,"follower"),h])):{"":p},log:t.get("quorlite_log_bytes")??NaN,database:(t.get("quorlite_database_bytes")??NaN)+(t.get("quorlite_wal_bytes")??0),memory:t.
get("process_resident_memory_bytes")??NaN}}var Zs=[["queue","queue"],["flush","local fsync"],["replicate","replication to a quorum"],["apply","SQL execution"],[
"reply","response"]];function io(e,t){let n="quorlite_write_stage_duration_seconds";return Zs.flatMap(([r,s])=>{let a=`{stage="${r}"}`,i=f=>(t.get(`${n}_${f}${a}`)??
0)-(e.get(`${n}_${f}${a}`)??0),[l,u]=[i("sum"),i("count")];return u>0?[{name:s,ms:l/u*1e3}]:[]})}var L=y(null),H=y([]),Me=y(null),Wn=y(null),We=y([]),Ee=y({user:null,permissions:["all"]}),Ne=y(!1),N=y(null),wt=new Map,Kn=new Map,$=be(()=>L.value?.store.node_id??
""),X=be(()=>H.value.find(e=>e.leader&&e.reachable)?.id??L.value?.store.leader?.node_id??""),de=be(()=>$.value!==""&&X.value===$.value),Ge=be(()=>L.value!==null&&
X.value===""&&N.value===null),q=e=>Ee.value.permissions.some(t=>t==="all"||t===e),ea=2e3,ta=5e3,xt=be(()=>Math.max(L.value?.store.raft?.commit_index??0,...H.value.
filter(e=>!e.quarantine).map(e=>e.applied_index??0)));function St(e){if(e.leader&&e.reachable)return 0;let t=Me.value?.get(`quorlite_raft_follower_lag_entries{f\
ollower="${e.id}"}`),n=e.applied_index&&xt.value-e.applied_index;return e.quarantine||Number.isNaN(t)?n:t??n}function na(e){let t=Date.now();for(let n of e){let r=n.
reachable?n.quarantine?"quarantine":"":"unreachable";r?wt.get(n.id)?.kind!==r&&wt.set(n.id,{kind:r,since:t}):wt.delete(n.id)}H.value=e;for(let n of e){let r=St(
n),s=(Kn.get(n.id)??[]).filter(({at:a})=>t-a<3e4);r!==void 0&&Kn.set(n.id,[...s,{at:t,behind:r}])}}function an(e){let t=Kn.get(e)??[],[n,r]=[t[0],t.at(-1)];if(!n||
!r||r.behind<=100||r.at-n.at<4e3)return;let s=(n.behind-r.behind)*1e3/(r.at-n.at);return s>0?r.behind/s:void 0}async function co(){let[e,t]=await Promise.all([_e(
"/nodes?nonvoters&ver=2&timeout=2s").catch(n=>{if(n instanceof G&&n.status===503)return{nodes:[]};throw n}),_e("/status")]);L.value=t,na(e.nodes)}var it=[],ra='\
quorlite_write_stage_duration_seconds_count{stage="apply"}',oa=60/at+1;async function sa(){let e=no(await(await K("/metrics")).text());e.set("at",Date.now()/1e3),
Me.value=e,We.value=[...We.value,fo(e)].slice(-ce),Wn.value=it.find(t=>t.has(ra))??null}function fo(e){return it.push(e),it.length>oa&&it.shift(),Vn(it)}function aa(e){
it.length=0;let t=Array.from({length:Math.min(ce,e)},()=>Vn([]));We.value=[...We.value,...t].slice(-ce)}function lo(e,t,n=()=>{}){let r=0,s=Date.now(),a=async()=>{
let u=Math.round((Date.now()-s)/e)-1;u>0&&n(u),s=Date.now();try{await t(),N.value=null}catch(f){f instanceof Ke&&(N.value??=Date.now()),f instanceof G&&f.status===
401&&(Ne.value=!0)}i()},i=()=>{clearTimeout(r),!(document.hidden||Ne.value)&&(r=setTimeout(a,N.value?Math.min(e,ea):e))},l=()=>{clearTimeout(r),!document.hidden&&
!Ne.value&&a()};document.addEventListener("visibilitychange",l),Ne.subscribe(()=>je(l))}var po=()=>co().catch(()=>{});async function uo(){Ee.value=await _e("/qu\
orlite/me").catch(e=>(e instanceof G&&e.status===401&&(Le.value=null),Ee.value)),Ne.value=!q("status")}async function mo(){await uo(),Ne.value||(We.value=(await so().
catch(()=>[])).map(fo)),lo(ta,co),lo(at*1e3,sa,aa),Le.subscribe(e=>{e&&uo()})}var ia=new Intl.NumberFormat("en-US"),T=e=>ia.format(Math.round(e)),Q=(e,t,n=`${t}s`)=>`${T(e)} ${e===1?t:n}`;function ln(e){return e<.01?`${(e*1e3).toFixed(1)}\
 ms`:e<1?`${Math.round(e*1e3)} ms`:e<100?`${e.toFixed(1)} s`:Z(e)}function Z(e){return e<90?`${Math.max(1,Math.round(e))} s`:e<5400?`${Math.round(e/60)} min`:e<
36*3600?`${Math.round(e/3600)} h`:`${Math.round(e/86400)} days`}var ho=["B","kB","MB","GB","TB"];function kt(e){let t=0;for(;e>=1e3&&t<ho.length-1;t++)e/=1e3;return`${t===
0||e>=100?Math.round(e):e.toPrecision(3)} ${ho[t]}`}var Et=e=>String(e).padStart(2,"0");function Qe(e){let t=new Date(e),n=`${Et(t.getHours())}:${Et(t.getMinutes())}`,
r=`${t.getFullYear()}-${Et(t.getMonth()+1)}-${Et(t.getDate())}`;return t.toDateString()===new Date().toDateString()?n:`${r} ${n}`}var Ct=e=>`${Qe(e)}:${Et(new Date(
e).getSeconds())}`;function ze(e,t="and"){return e.length<2?e[0]??"":`${e.slice(0,-1).join(", ")} ${t} ${e.at(-1)}`}var la=5,Gn=1e3,ua=["zero","one","two","three","four"],ca=e=>e.voter||e.catching_up===!0;function lt(e){let t={h:3600,m:60,s:1,ms:.001,\u00B5s:1e-6,ns:1e-9};return[
...e.matchAll(/([\d.]+)(ms|µs|ns|h|m|s)/g)].reduce((n,[,r,s])=>n+Number(r)*(t[s??""]??0),0)}function go(e){return da(e)??fa(e)??pa(e)??ma(e)??ha(e)??ga(e)??va(
e)??ba(e)??_a(e)??ya(e)}function da({offlineSince:e,localId:t}){if(e===null)return;let n=`The connection was lost at ${Qe(e)}. Showing the last known state, and\
 retrying every 2 s.`;return{level:"critical",title:`The console cannot reach ${t||"the node"}.`,text:n,showOtherConsoles:!0}}function fa({isStatusDenied:e}){return e?
{level:"",title:"You cannot view the cluster status.",text:"This requires the status permission."}:void 0}function pa({status:e,leader:t,members:n}){if(!e)return{
level:"",title:"Loading\u2026",text:""};if(!e.store.open)return{level:"warn",title:"This node is starting.",text:"Its database is not open yet."};if(t)return;let r=n.
filter(f=>f.voter),s=r.filter(f=>!f.reachable),i=Math.floor(r.length/2)+1-(r.length-s.length),l="Reads at level none still work on this node.";if(i<=0)return{level:"\
critical",title:"No leader: writes are unavailable.",text:`An election is in progress, which takes about a second. ${l}`};let u=`Start ${ze(s.map(f=>f.id),"or")}\
 to restore the quorum${s.length===1?"":` (${i} needed)`}.`;return{level:"critical",title:"No leader: writes are unavailable.",text:`${s.length} of ${r.length} \
voters are unreachable. ${u} ${l}`}}function ma({members:e}){let t=e.filter(r=>!r.reachable);return t.length===0?void 0:{level:"warn",title:`${ze(t.map(r=>r.id))}\
 ${t.length===1?"is":"are"} unreachable.`,text:t.some(r=>r.voter)?`Writes are still available. ${vo(e)}`:"Writes are still available, and all voters are up."}}function vo(e){
let t=e.filter(a=>a.voter),n=t.filter(a=>a.reachable).length,r=n-Math.floor(t.length/2)-1,s=n===t.length;return r<=0?s?"If any voter fails, writes will stop.":"\
If one more voter fails, writes will stop.":`The cluster can tolerate ${ua[r]??r} ${s?"":"more "}voter ${r===1?"failure":"failures"}.`}function ha({members:e,status:t,
localId:n}){let r=e.filter(l=>l.quarantine),s=r[0];if(!s)return;let a=e.filter(l=>l.voter&&!l.quarantine&&l.reachable).map(l=>l.id),i=s.id===n&&t?.store.divergence?.
quarantined?" Reads are forwarded to the leader.":"";return{level:"warn",title:`${ze(r.map(l=>l.id))} ${r.length===1?"is":"are"} quarantined: ${r.length===1?"it\
s":"their"} data is corrupt or has diverged.`,text:`${ze(a)} ${a.length===1?"is":"are"} still serving requests. ${s.id} will resync automatically.${i}`}}function ga({
status:e}){let t=e?.store.divergence;return t&&t.alarms>0&&t.last_alarm?{level:"warn",title:t.corruption?"The database is corrupt.":"Replica divergence was dete\
cted.",text:`${t.last_alarm}. Run a consistency check to see whether the replicas still differ.`}:void 0}function va({status:e,members:t,localId:n}){let s=[...e?.
store.stalls??[],...t.flatMap(a=>a.stalls??[])].find(({node_id:a,cause:i})=>i!=="disk_full"||a!==n);return s&&{level:"warn",title:`${s.node_id} is stalled: ${s.
description}.`,text:`Hint: ${s.hint}.`}}function ba({status:e}){let t=e?.store.raft,n=t?.applying_index?lt(t.apply_duration):0;return!t||n<la?void 0:{level:"war\
n",title:`Entry ${T(t.applying_index)} has been running for ${Z(n)}.`,text:"This node applies later writes after the entry has finished."}}function _a({disk:e,localId:t}){
if(!e||e.free>=e.watermark*4)return;let n=e.free<e.watermark,r=`${T(e.free/1e6)} MB free. `;return n?{level:"critical",title:`${t}'s disk is nearly full: writes\
 are rejected if they grow the database.`,text:`${r}Free up disk space, and writes will resume automatically.`}:{level:"warn",title:`${t}'s disk is nearly full.`,
text:`${r}Writes are rejected below ${T(e.watermark/1e6)} MB.`}}function ya(e){let{members:t,leader:n}=e,r=t.filter(ca),a=t.filter(l=>l.catching_up||(e.lagOf(l)??
0)>Gn).map(l=>{let u=e.catchUpSeconds(l.id);return`${l.id} is catching up${u?`, about ${Z(u)} left`:""}.`});return r.length<=1?{level:"",title:`${n} is the only\
 voter: there is no fault tolerance.`,text:["Add two more nodes to tolerate one failure.",...a].join(" ")}:{level:"",title:`${n} is the leader, and ${r.length===
2?"both":`all ${r.length}`} voters are up.`,text:[vo(t),...a].join(" ")}}var un=class{constructor(t){this.onRows=t}onRows;#r=0;#a=!1;#i=!1;#e=!1;#o=-1;#s="";#n="";#t=null;size=0;push(t){let n=0,r=0,s=a=>{let i=t.slice(n,a);this.#e?this.#n+=
i:this.#s+=i,n=a};for(let a=0;a<t.length;a++){let i=t.charCodeAt(a);if(this.#a){this.#i?this.#i=!1:i===92?this.#i=!0:i===34&&(this.#a=!1);continue}if(i===34)this.#a=
!0;else if(i===91||i===123)this.#r++,this.#r===3&&i===123&&this.#o++,this.#r===5&&!this.#e&&(s(a),this.#l());else if(i===93||i===125){if(this.#r--,!this.#e)continue;
if(this.#r===4)s(a+1),r=this.#n.length;else if(this.#r<4){if(!this.#u(r))return!1;this.#n="",r=0,this.#e=!1,n=a}}}return s(t.length),!this.#e||this.#u(r)}#l(){let t=JSON.
parse(`${this.#s}]}]}`).results,{columns:n=[],types:r=[]}=t[this.#o]??{};this.#t={columns:n,types:r},this.#e=!0,this.#n=""}#u(t){if(t===0||!this.#t)return!0;let n=this.#n.
slice(0,t);return this.#n=this.#n.slice(t),this.size+=n.length,this.onRows(this.#o,this.#t,Sa(n.startsWith(",")?n.slice(1):n))}finish(){return JSON.parse(this.#s)}},
wa=/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g,xa=e=>/^-?\d{16,}$/.test(e)&&!Number.isSafeInteger(Number(e));function Sa(e){let t=/\d{16}/.test(e)?e.replace(wa,r=>xa(r)?
`{"integer":"${r}"}`:r):e,n=JSON.parse(`[${t}]`);for(let r of n)for(let s=0;s<r.length;s++){let a=r[s];typeof a!="object"||a===null||(r[s]=Array.isArray(a)?Uint8Array.
from(a):BigInt(a.integer))}return n}var ke=class{constructor(t){this.text=t}text},_o=["weak","linearizable","strong","none"];function bo(e){return e instanceof ke?e.text:typeof e=="bigint"?e.toString():
e instanceof Uint8Array?`[${e.join()}]`:JSON.stringify(e)}function Je(e){return`[${e.map(({sql:n,values:r=[],named:s={}})=>{let a=Object.entries(s).map(([l,u])=>`${JSON.
stringify(l)}:${bo(u)}`),i=[...r.map(bo),...a.length?[`{${a.join()}}`]:[]];return i.length?`[${[JSON.stringify(n),...i].join()}]`:JSON.stringify(n)}).join()}]`}
var Pe=()=>crypto.getRandomValues(new Uint32Array(4)).join("-"),Ea={"content-type":"application/json"};async function fe(e,t,n,r={}){let s=await K(e,{method:"PO\
ST",body:Je(t),...r,headers:{...Ea,...r.headers}}),a=new un(n),i=new TextDecoder,l=s.body?.getReader(),u=c=>s.headers.get(c),f={servedBy:u("x-rqlite-served-by"),
index:Number(u("x-quorlite-index")??0),session:u("x-quorlite-session"),transaction:u("x-quorlite-transaction")};for(;l;){let{done:c,value:p}=await l.read();if(c)
break;if(!a.push(i.decode(p,{stream:!0})))return await l.cancel(),{results:[],...f,isTruncated:!0}}return{...a.finish(),...f,isTruncated:!1}}async function Ye(e,t="",n){
let r=e.map(()=>[]),s=await fe(`/db/query?blob_array&stored_dates${t}`,e,(i,l,u)=>!!r[i]?.push(...u),n),a=s.error??s.results.find(i=>i.error)?.error;if(a)throw new Error(
a);return s.results.map((i,l)=>({columns:i.columns??[],rows:r[l]??[]}))}var O=y(null),cn=y(""),ka=[`SELECT l.name, l.type, l.wr, coalesce(m.sql, '') FROM pragma_table_list l JOIN sqlite_schema m ON m.name = l.name AND m.type IN ('ta\
ble', 'view')
   WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY l.name COLLATE NOCASE`,`SELECT m.name, c.name, c.type, c\
."notnull", c.dflt_value, c.pk, c.hidden FROM sqlite_schema m JOIN pragma_table_xinfo(m.name) c
   WHERE m.type IN ('table', 'view') ORDER BY m.name, c.cid`,`SELECT m.name, f.id, f."from", f."table", f."to" FROM sqlite_schema m JOIN pragma_foreign_key_list\
(m.name) f WHERE m.type = 'table' ORDER BY m.name, f.id DESC, f.seq`,`SELECT m.name, i.name, i."unique", i.origin, c.name FROM sqlite_schema m JOIN pragma_index\
_list(m.name) i JOIN pragma_index_info(i.name) c
   WHERE m.type = 'table' ORDER BY m.name, i.name, c.seqno`,"SELECT tbl_name, name, sql FROM sqlite_schema WHERE type = 'trigger' ORDER BY name"].map(e=>({sql:e})),
z=e=>e==null?"":String(e);function Ca([e,t,n,r,s]){let a=new Map;for(let[i,l,u,f]of e?.rows??[]){let c={name:z(i),type:z(l),withoutRowid:u===1,sql:z(f)};a.set(c.
name,{...c,columns:[],foreignKeys:[],indexes:[],triggers:[]})}for(let[i,l,u,f,c,p,m]of t?.rows??[]){if(m===1)continue;let d={name:z(l),type:z(u).toLowerCase(),notNull:f===
1,key:Number(p),generated:m!==0};a.get(z(i))?.columns.push({...d,default:c===null?null:z(c)})}for(let[i,l,u,f,c]of n?.rows??[]){let p=a.get(z(i))?.foreignKeys??
[],m=p.find(d=>d.id===l)??{id:Number(l),from:[],table:z(f),to:[]};p.includes(m)||p.push(m),m.from.push(z(u)),c!==null&&m.to.push(z(c))}for(let[i,l,u,f,c]of r?.rows??
[]){let p=a.get(z(i))?.indexes??[],m=p.find(d=>d.name===l)??{name:z(l),unique:u===1,isExplicit:f==="c",columns:[]};p.includes(m)||p.push(m),m.columns.push(c===null?
"(expression)":z(c))}for(let[i,l,u]of s?.rows??[])a.get(z(i))?.triggers.push({name:z(l),sql:z(u)});for(let i of a.values())for(let l of i.foreignKeys)l.to.length===
0&&(l.to=Qn(a.get(l.table)));return{tables:[...a.values()]}}var Qn=e=>(e?.columns??[]).filter(t=>t.key>0).sort((t,n)=>t.key-n.key).map(t=>t.name);async function re(e="\
weak"){try{O.value=Ca(await Ye(ka,`&level=${e}`)),cn.value=""}catch(t){if(e!=="none")return re("none");cn.value=t.message}}var yo=e=>["CREATE","DROP","ALTER"].includes(
e);var Tt=y(""),wo=0;function J(e){Tt.value=e,clearTimeout(wo),wo=setTimeout(()=>Tt.value="",4e3)}async function Y(e,t="Copied."){if(navigator.clipboard)await navigator.
clipboard.writeText(e);else{let n=document.createElement("textarea");n.value=e,(document.querySelector("dialog[open]")??document.body).append(n),n.select(),document.
execCommand("copy"),n.remove()}J(t)}function xo(e,t,n){let r=document.createElement("a");r.href=URL.createObjectURL(new Blob(e,{type:n})),r.download=t,r.click(),
setTimeout(()=>URL.revokeObjectURL(r.href),6e4)}var Ta=Symbol.for("pv"),$a=0;function o(e,t,n,r,s,a){t||(t={});var i,l,u=t;if("ref"in u&&typeof e!="function")for(l in u={},t)l=="ref"?i=t[l]:u[l]=t[l];var f={type:e,props:u,key:n,ref:i,__k:null,
__:null,__b:0,__e:null,__c:null,constructor:Ta,__v:--$a,__i:-1,__u:0};return(s||a)&&(f.__source=s,f.__self=a),C.vnode&&C.vnode(f),f}var oe=y(null);function Ae(e){let t=U(null);return ve(()=>{let n=t.current,r=document.activeElement;return n?.showModal(),()=>{n?.close(),r instanceof HTMLElement&&
r.focus()}},[]),o("dialog",{ref:t,class:e.class,"aria-label":e.label,onCancel:n=>{n.preventDefault(),e.onClose()},onClick:n=>n.target===t.current&&e.onClose(),children:o(
"div",{children:e.children})})}function So(){let e=oe.value;return e&&o(Ra,{options:e},e.title)}function Ra({options:e}){let[t,n]=_({busy:!1,error:"",denied:!1,
typed:""}),r=()=>oe.value=null,s=async()=>{n(l=>({...l,busy:!0,error:""}));try{await e.run(),oe.value===e&&r()}catch(l){let u=l instanceof G&&l.status===401;n(f=>({
...f,busy:!1,denied:u,error:l.message}))}},{request:a,requiredText:i}=e;return o(Ae,{label:e.title,onClose:r,children:[o("h2",{children:e.title}),o("ul",{children:e.
lines.map(l=>o("li",{children:l}))}),a&&o("p",{class:"request",children:[o("code",{children:`${a.method} ${a.path} ${a.body??""}`}),o("button",{type:"button",onClick:()=>Y(
sn(a.path,a)),children:"Copy as curl"})]}),t.denied?o(La,{permission:e.permission}):t.error&&o("p",{class:"error",role:"alert",children:t.error}),o("form",{onSubmit:l=>{
l.preventDefault(),s()},children:[i&&o("label",{class:"typed",children:["Type ",o("code",{children:i}),o("input",{value:t.typed,onInput:l=>n({...t,typed:l.currentTarget.
value}),autocomplete:"off",spellcheck:!1})]}),o("button",{type:"button",class:"plain",onClick:r,autofocus:!0,children:"Cancel"}),o("button",{class:e.kind,disabled:t.
busy||i!==void 0&&t.typed!==i,children:t.busy?"Working\u2026":e.confirmLabel})]})]})}function La({permission:e}){let[t,n]=_(Le.peek()??{name:"",password:""}),r=s=>{
let a={...t,...s};n(a),a.name&&a.password&&(Le.value=a)};return o("fieldset",{class:"credentials",children:[o("legend",{children:["This operation requires the ",
o("code",{children:e})," permission."]}),o("label",{children:["Username",o("input",{value:t.name,autocomplete:"off",onChange:s=>r({name:s.currentTarget.value})})]}),
o("label",{children:["Password",o("input",{type:"password",value:t.password,autocomplete:"off",onChange:s=>r({password:s.currentTarget.value})})]}),o("p",{class:"\
soft",children:"These credentials are kept in memory until you close this tab."})]})}var $t=e=>Array.from(e,t=>t.toString(16).padStart(2,"0")).join(""),pe=e=>e===null?"":e instanceof Uint8Array?`x'${$t(e)}'`:String(e);function Ce(e){return e===null?
"NULL":e instanceof Uint8Array?`x'${$t(e.subarray(0,16))}${e.length>16?`\u2026' ${e.length} bytes`:"'"}`:typeof e=="string"?e.slice(0,300).replace(/[\r\n]+/g," \
\u21B5 "):String(e)}function Xe(e){return e===null?"NULL":typeof e=="string"?`'${e.replaceAll("'","''")}'`:pe(e)}var Eo=e=>e.split(/('(?:[^']|'')*'|(?<!")\b(?:UPDATE|SET|DELETE FROM|WHERE|AND|IS NULL|IS|NULL)\b(?!"))/),
Ze=e=>typeof e=="number"||typeof e=="bigint",W=e=>/^[a-z_][a-z0-9_]*$/i.test(e)&&!Na.has(e.toLowerCase())?e:`"${e.replaceAll('"','""')}"`,Na=new Set(`abort acti\
on add after all alter always analyze and as asc attach autoincrement before begin between by cascade case cast check collate column commit
  conflict constraint create cross current current_date current_time current_timestamp database default deferrable deferred delete desc detach distinct
  do drop each else end escape except exclude exclusive exists explain fail filter first following for foreign from full generated glob group groups
  having if ignore immediate in index indexed initially inner insert instead intersect into is isnull join key last left like limit match materialized
  natural no not nothing notnull null nulls of offset on or order others outer over partition plan pragma preceding primary query raise range recursive
  references regexp reindex release rename replace restrict returning right rollback row rows savepoint select set table temp temporary then ties to
  transaction trigger unbounded union unique update using vacuum values view virtual when where window with without`.split(/\s+/));async function ko(e){let t=new Uint8Array(await e.slice(0,16).arrayBuffer());if(t.length===0)throw new Error("The file is empty.");if(t[0]===31&&t[1]===139)throw new Error(
"This file is compressed with gzip. Decompress it first.");if(new TextDecoder().decode(t)==="SQLite format 3\0")return"SQLite file";if(t.includes(0))throw new Error(
"This is neither a SQLite file nor SQL text.");return"SQL text"}var zn=(e,t)=>e==="SQLite file"&&t===1?"/boot":"/db/load";function Co(e,t,n,r,s){return new Promise(
(a,i)=>{let l=new XMLHttpRequest;l.open("POST",n),l.setRequestHeader("content-type",t==="SQLite file"?"application/octet-stream":"text/plain"),l.setRequestHeader(
"x-quorlite-console","1");for(let[u,f]of Object.entries(jn()))l.setRequestHeader(u,f);l.upload.onprogress=({loaded:u,total:f})=>r({sent:u,total:f,isSent:!1}),l.
upload.onload=()=>r({sent:e.size,total:e.size,isSent:!0}),l.onerror=()=>i(new Error("The connection to the node was lost. Check whether the data was restored be\
fore you retry.")),l.onabort=()=>i(new Error("Upload canceled. The database was not changed.")),l.onload=()=>{let u=l.responseText.trim();if(l.status<200||l.status>
299)return i(new Error(u||`The node returned HTTP ${l.status}.`));let f=Jn(u);return f?i(new Error(f)):a()},s.addEventListener("abort",()=>l.abort()),l.send(e)})}
function Jn(e){if(!e)return;let{error:t,results:n=[]}=JSON.parse(e);return t??n.find(r=>r.error)?.error}var Yn=2e4,To=({index:e,time:t})=>({at:String(e-1),description:`before entry ${T(e)}`,time:Date.parse(t)}),$o=e=>({at:new Date(e).toISOString(),description:`at ${Ct(
e)}`,time:e}),Xn=({at:e},t)=>`/db/backup?at=${encodeURIComponent(e)}${t?`&fmt=sql&tables=${encodeURIComponent(t)}`:""}`,Ma=e=>new Date(e-new Date(e).getTimezoneOffset()*
6e4).toISOString().slice(0,19);function Pa({entries:e,restorePoint:t,setRestorePoint:n}){let r=e.map(f=>Date.parse(f.time)),[s,a]=[r[0]??0,r.at(-1)??0],i=Math.max(
1e3,a-s),l=f=>`${(Math.min(1,Math.max(0,(f-s)/i))*100).toFixed(2)}%`;return o("div",{"aria-hidden":"true",children:[o("div",{class:"timeline",onClick:f=>{let c=f.
currentTarget.getBoundingClientRect();n($o(Math.round(s+(f.clientX-c.left)/c.width*i)))},children:[r.map(f=>o("i",{style:{left:l(f)}})),t&&o("b",{style:{left:l(
t.time)}})]}),o("p",{class:"ends soft",children:[o("span",{children:Ct(s)}),o("span",{children:Ct(a)})]})]})}async function Aa(e,t){let n=await(await K(Xn(t,e))).
blob(),r=`PRAGMA foreign_keys=OFF;
DROP TABLE IF EXISTS ${W(e)};
`,s=await K("/db/load",{method:"POST",headers:{"content-type":"text/plain"},body:new Blob([r,n])}),a=Jn((await s.text()).trim());if(a)throw new Error(`${a}
No changes were made.`);J(`Restored ${e} to its state ${t.description}.`),await re()}function qa(e,t){oe.value={title:`Restore table ${e}?`,lines:[`The table is\
 restored to its state ${t.description}. All later changes to it are lost.`,"Other tables are not affected. The node has to reconstruct the earlier state first,\
 which may take a while.",o(S,{children:[o("a",{href:`/db/backup?fmt=sql&tables=${encodeURIComponent(e)}`,download:`${e}-now.sql`,children:"Download the current\
 table"})," ","first."]})],request:{method:"POST",path:"/db/load",type:"text/plain",body:`@${e}.sql`},confirmLabel:"Restore table",kind:"danger",permission:"loa\
d",run:()=>Aa(e,t)}}function Da({restorePoint:e}){let[t,n]=_(""),[r,s]=_({text:"",error:"",busy:!1});P(()=>s({text:"",error:"",busy:!1}),[e.at,t]);let a=async()=>{
s({text:"",error:"",busy:!0});try{let i=await(await K(Xn(e,t))).text(),l=i.length>Yn?`
\u2026 and ${T(i.length-Yn)} more characters. Download the database to see everything.`:"";s({text:i.slice(0,Yn)+l,error:"",busy:!1})}catch(i){s({text:"",error:i.
message,busy:!1})}};return o("section",{class:"restore-point","aria-label":"Restore point",children:[o("h3",{children:["The database ",e.description]}),o("p",{children:[
o("a",{class:"button",href:Xn(e),download:"before.sqlite3",children:"Download database"}),o("span",{class:"soft",children:"or one table:"}),o("input",{"aria-lab\
el":"Table",list:"past-tables",placeholder:"name",value:t,onInput:i=>n(i.currentTarget.value.trim())}),o("datalist",{id:"past-tables",children:(O.value?.tables??
[]).filter(i=>i.type==="table").map(i=>o("option",{value:i.name}))}),o("button",{class:"plain",disabled:!t||r.busy,onClick:a,children:"Preview"}),q("load")&&o("\
button",{class:"plain",disabled:!t,onClick:()=>qa(t,e),children:"Restore table\u2026"})]}),r.busy&&o("p",{class:"soft delayed",children:"Reconstructing the data\
base\u2026"}),r.error&&o("p",{class:"error",role:"alert",children:r.error}),r.text&&o("pre",{tabIndex:0,children:r.text})]})}function Ro(){let[e,t]=_(null),[n,r]=_(
""),[s,a]=_(""),[i,l]=_(""),[u,f]=_(null),c=async()=>{let d=new URLSearchParams({contains:s});i&&d.set("at",new Date(i).toISOString());try{t(await _e(`/quorlite\
/archive?${d}`)),r("")}catch(h){t(null),r(h.message)}};P(()=>{c()},[]);let p=d=>{f(d),l(Ma(d.time))},m=e?.entries??[];return o("section",{class:"archive",children:[
o("h2",{children:"Point-in-time recovery"}),o("form",{onSubmit:d=>{d.preventDefault(),c()},children:[o("label",{children:["Statements containing ",o("input",{placeholder:"\
DELETE FROM customers",value:s,onInput:d=>a(d.currentTarget.value)})]}),o("label",{children:["in the hour before ",o("input",{type:"datetime-local",step:"1",value:i,
onInput:d=>l(d.currentTarget.value)})]}),o("button",{class:"plain",children:"Find"}),o("button",{type:"button",class:"plain",disabled:!i,onClick:()=>f($o(Date.parse(
i))),children:"Use this time"})]}),n&&o("p",{class:"error",role:"alert",children:n}),!e&&!n&&o("p",{class:"soft delayed",children:"Loading\u2026"}),e&&m.length===
0&&o("p",{class:"soft",children:"No matching statements in that hour."}),m.length>1&&o(Pa,{entries:m,restorePoint:u,setRestorePoint:p}),m.length>0&&o("ol",{class:"\
entries",tabIndex:0,"aria-label":"Log entries, newest first",children:[m.toReversed().map(d=>o("li",{children:[o("span",{class:"num",children:Ct(Date.parse(d.time))}),
o("code",{children:[d.has_error&&o("b",{class:"failed",children:"Returned an error"})," ",d.text]}),o("button",{"aria-pressed":u?.at===To(d).at,onClick:()=>f(To(
d)),children:"Before this\u2026"})]})),e?.has_more&&o("li",{class:"soft",children:"There are older entries. Narrow the search or choose an earlier time."})]}),u&&
o(Da,{restorePoint:u})]})}var Oa=3;function Ia(e){let t=L.value?.last_backup_time;if(!e)return{level:"",title:"Automatic backups are disabled.",text:`Start each node with -auto-backup FI\
LE, and the leader will upload backups automatically. Set "continuous": true in that file to enable point-in-time recovery. Alternatively, run the command below\
 from cron.${t?` The last backup was taken from this node at ${Qe(Date.parse(t))}.`:""}`};let n=e.upload_interval??"",r=`The leader uploads a backup to ${e.upload_destination}\
 every ${Z(lt(n))}.`,{archive:s}=e;if(s?.last_error)return{level:"warn",title:`The log archive is behind${s.recoverable_until?`: it ends at ${Qe(Date.parse(s.recoverable_until))}`:
""}.`,text:`${s.last_error}. ${r}`};if(s?.recoverable_until){let c=(Date.now()-Date.parse(s.recoverable_until))/1e3;return{level:"",title:"Point-in-time recover\
y is available.",text:`You can restore to any time up to ${Z(c)} ago. The leader archives every write to ${e.upload_destination}.`}}let a=Date.parse(e.last_upload_time??
"");if(e.last_error)return{level:"warn",title:`The last backup failed${a>0?`; the last successful backup was at ${Qe(a)}`:""}.`,text:`${e.last_error}. ${r}`};if(!(a>
0))return{level:de.value?"warn":"",title:de.value?"No backup has been taken yet.":"Backups are taken by the leader.",text:r};let i=(Date.now()-a)/1e3,l=(L.value?.
store.raft?.applied_index??0)-Number(e.last_index??0),u=l>0&&i>lt(n)*Oa,f=l>0?`${Q(l,"log entry has","log entries have")} been written since the last backup.`:"\
Nothing has been written since the last backup.";return{level:u?"warn":"",title:`Backed up ${Z(i)} ago.`,text:`${r} ${f}`}}var Lo=[{format:"file",name:"SQLite f\
ile",query:""},{format:"vacuum",name:"SQLite file, vacuumed",query:"vacuum"},{format:"delete",name:"SQLite file in DELETE journal mode",query:"fmt=delete"},{format:"\
sql",name:"SQL text",query:"fmt=sql"}];function Ua(){let[e,t]=_("file"),[n,r]=_({gzip:!1,local:!1}),[s,a]=_([]),i=(Me.value?.get("quorlite_database_bytes")??0)+
(Me.value?.get("quorlite_wal_bytes")??0),l={file:i?`${kt(i)}, as stored on disk`:"as stored on disk",vacuum:"smaller; needs disk space for a second copy on the \
node",delete:"can be opened from a read-only directory",sql:"all or selected tables"},u=[Lo.find(p=>p.format===e)?.query,n.gzip&&"compress",n.local&&"noleader",
e==="sql"&&s.length>0&&`tables=${s.map(encodeURIComponent).join()}`].filter(Boolean),f=`backup.${e==="sql"?"sql":"sqlite3"}${n.gzip?".gz":""}`,c=`/db/backup${u.
length?`?${u.join("&")}`:""}`;return o("section",{children:[o("h2",{children:"Download"}),Lo.map(({format:p,name:m})=>o("label",{class:"choice",children:[o("inp\
ut",{type:"radio",name:"form",checked:p===e,onChange:()=>t(p)}),o("b",{children:m}),o("span",{children:l[p]})]})),e==="sql"&&o("fieldset",{class:"tables",children:[
o("legend",{children:"Only these tables"}),(O.value?.tables??[]).filter(p=>p.type==="table").map(({name:p})=>o("label",{children:[o("input",{type:"checkbox",checked:s.
includes(p),onChange:m=>a(m.currentTarget.checked?[...s,p]:s.filter(d=>d!==p))})," ",p]}))]}),o("label",{class:"choice",children:[o("input",{type:"checkbox",checked:n.
gzip,onChange:p=>r({...n,gzip:p.currentTarget.checked})}),o("b",{children:"gzip"}),o("span",{children:"decompress the file before you restore it"})]}),o("label",
{class:"choice",children:[o("input",{type:"checkbox",checked:n.local,onChange:p=>r({...n,local:p.currentTarget.checked})}),o("b",{children:"From this node"}),o(
"span",{children:"bypasses the leader; may be missing the latest writes"})]}),o("p",{children:o("a",{class:"button",href:c,download:f,children:"Download"})})]})}
function Ha({upload:e,cancel:t}){let{file:n,kind:r,startedAt:s,progress:a}=e,i=(Date.now()-s)/1e3,l=a.sent>0?i*(a.total-a.sent)/a.sent:0;return o("div",{class:"\
upload",role:"status",children:[o("p",{children:[o("b",{children:n.name})," ",o("span",{class:"soft",children:r})]}),o("progress",{max:a.total||1,value:a.sent,"\
aria-label":"Upload progress"}),o("p",{class:"num soft",children:[a.isSent?`Uploaded ${kt(a.total)}. Validating\u2026`:`${kt(a.sent)} of ${kt(a.total)}, about ${Z(
l)} left`,!a.isSent&&o("button",{onClick:t,children:"Cancel"})]})]})}function Ba(){let[e,t]=_(null),[n,r]=_(""),[s,a]=_(!1),i=U(null),l=U(null),u=H.value.length,
f=async(m,d)=>{let h=Date.now();l.current=new AbortController;let g=v=>t({file:m,kind:d,startedAt:h,progress:v});g({sent:0,total:m.size,isSent:!1});try{await Co(
m,d,zn(d,u),g,l.current.signal),J(d==="SQL text"?`Executed ${m.name}.`:`Restored the database from ${m.name}.`),location.hash="data"}catch(v){r(v.message)}t(null)},
c=async m=>{if(r(""),!!m)try{let d=await ko(m),h=u===1?"this node":u?`all ${u} nodes`:"all nodes";oe.value={title:d==="SQL text"?`Run ${m.name}?`:`Replace the d\
atabase with ${m.name}?`,lines:[d==="SQL text"?`The script runs atomically on ${h}. The tables that it creates must not exist yet.`:`All current data will be ov\
erwritten on ${h}.`,o(S,{children:[o("a",{href:"/db/backup",download:"before.sqlite3",children:"Download a backup of the current data"})," ","first."]})],request:{
method:"POST",path:zn(d,u),body:`@${m.name}`},confirmLabel:d==="SQL text"?"Run script":"Replace",kind:"danger",permission:"load",run:async()=>{f(m,d)}}}catch(d){
r(d.message)}};return o("section",{children:[o("h2",{children:"Restore from a file"}),e?o(Ha,{upload:e,cancel:()=>l.current?.abort()}):o("div",{class:`upload dr\
op ${s?"over":""}`,onDragOver:m=>(m.preventDefault(),a(!0)),onDragLeave:()=>a(!1),onDrop:m=>{m.preventDefault(),a(!1),c(m.dataTransfer?.files[0])},children:[o("\
p",{children:[o("span",{class:"soft",children:"Drop a SQLite file or SQL text here."}),o("button",{class:"plain",onClick:()=>i.current?.click(),children:"Choose\
 a file\u2026"})]}),o("input",{ref:i,type:"file",hidden:!0,"aria-label":"File to load",onChange:m=>{c(m.currentTarget.files?.[0]),m.currentTarget.value=""}})]}),
n&&o("p",{class:"error",role:"alert",children:n}),o("p",{class:"soft",children:["Nothing changes until the file is fully uploaded and validated. It then replace\
s the database on ",u===1?"this node":u?`all ${T(u)} nodes`:"all nodes","."]})]})}function No(){P(()=>{re()},[]);let e=Ia(L.value?.auto_backups),t=`curl --fail \
-o backup.sqlite3 ${location.origin}/db/backup`;return o("section",{class:"page backup",children:[o("div",{class:`headline ${e.level}`,children:o("div",{role:"s\
tatus",children:[o("h1",{children:L.value?e.title:"Backup"}),o("p",{children:L.value&&e.text}),L.value&&!L.value.auto_backups&&o("p",{class:"command",children:[
o("code",{children:t}),o("button",{onClick:()=>Y(t),children:"Copy"})]})]})}),!N.value&&L.value?.auto_backups&&q("backup")&&o(Ro,{}),!N.value&&o("div",{class:"p\
air",children:[q("backup")?o(Ua,{}):o("p",{class:"soft",children:"Downloading backups requires the backup permission."}),q("load")?o(Ba,{}):o("p",{class:"soft",
children:"Restoring the database requires the load permission."})]})]})}var Zn=y(null),Fa=40,Mo=6;function ja(e){let t=10**Math.floor(Math.log10(e));return[1,1.5,2,3,4,5,6,8,10].map(n=>n*t).find(n=>n>=e*1.02)??t*10}function Va(e,t,n){
let r=ce-e.length;return e.map((s,a)=>{if(Number.isNaN(s))return"";let i=a>0&&!Number.isNaN(e[a-1]);return`${i?"L":"M"}${t(r+a).toFixed(1)} ${n(s).toFixed(1)}${i?
"":"h.1"}`}).join("")}function et({title:e,unit:t,lines:n,format:r=T,minScale:s=1,placeholder:a}){let i=U(null),[l,u]=_({width:400,height:116});ve(()=>{let k=()=>{
let ee=i.current?.querySelector("svg")?.getBoundingClientRect();ee?.width&&u({width:ee.width,height:ee.height})},B=new ResizeObserver(k);return i.current&&B.observe(
i.current),k(),()=>B.disconnect()},[]);let{width:f,height:c}=l,[p,m]=[f-Fa,c-20],d=ja(Math.max(s*.98,...n.flatMap(k=>k.points.filter(B=>!Number.isNaN(B))))),h=k=>k/
(ce-1)*p,g=k=>m-k/d*(m-Mo),v=Zn.value,b=k=>k.points[v===null?k.points.length-1:v-(ce-k.points.length)]??NaN,E=k=>!Number.isNaN(b(k))||n.every(B=>Number.isNaN(b(
B))),M=k=>k===n.length-1?"c1":"c2",R=k=>{let B=i.current?.getBoundingClientRect();B&&(Zn.value=Math.min(ce-1,Math.max(0,Math.round((k.clientX-B.left)/p*(ce-1)))))},
D=v===null?"now":`${Math.round((ce-1-v)*at/60)} min ago`;return o("figure",{class:"chart",ref:i,onPointerMove:R,onPointerLeave:()=>Zn.value=null,children:[o("fi\
gcaption",{children:[o("b",{children:e}),!a&&n.map((k,B)=>E(k)&&o("span",{class:`key ${M(B)} ${n.length===1?"only":""}`,children:[k.name," ",o("em",{children:Number.
isNaN(b(k))?"\u2013":r(b(k))})," ",t]}))]}),a?o("p",{class:"placeholder soft",children:a}):null,o("svg",{role:"img","aria-label":`${e}, last 15 minutes`,children:[
[0,.5,1].map(k=>o("line",{x1:"0",x2:p,y1:Math.round(g(d*k)),y2:Math.round(g(d*k))})),!a&&[.5,1].map(k=>o("text",{x:f,y:Math.round(g(d*k))+4,"text-anchor":"end",
children:r(d*k)})),!a&&n.map((k,B)=>o("path",{class:M(B),d:Va(k.points,h,g)})),v!==null&&!a&&o("line",{class:"cursor",x1:h(v),x2:h(v),y1:Mo,y2:m}),o("text",{class:"\
time",x:"0",y:c-4,children:"15 min ago"}),o("text",{class:"time",x:p,y:c-4,"text-anchor":"end",children:D})]})]})}var Po="application/json";function Rt(e,t){let{method:n,path:r,type:s,body:a}=e.request,i=async()=>{await K(r,{method:n,headers:s?{"content-type":s}:{},body:a}),
J(t),await po()};oe.value={...e,run:i}}function Ao({id:e}){Rt({title:`Make ${e} the leader?`,lines:[`Writes pause for about a second, until ${e} takes over. No \
writes are lost.`,"Reads at level none are not affected."],request:{method:"POST",path:"/leader?wait",type:Po,body:JSON.stringify({id:e})},confirmLabel:"Transfe\
r leadership",kind:"main",permission:"leader-ops"},`${e} is now the leader.`)}function Ka(e){if(!e.voter)return"This node is a read replica, so the quorum is no\
t affected.";let t=H.value.filter(i=>i.voter&&i.id!==e.id),n=t.filter(i=>i.reachable).length,r=Math.floor(t.length/2)+1;if(t.length===0)return"This node is the \
only voter. The cluster would no longer accept writes.";if(n<r)return`Only ${n} of the ${t.length} remaining voters are up. The cluster would lose its quorum an\
d no longer accept writes.`;if(t.length===1)return"1 voter will remain. If it fails, the cluster is unavailable.";let s=n-r,a=`${t.length} voters will remain`;return s===
0?`${a}, and ${t.length===2?"both":"all reachable voters"} must stay up to accept writes.`:`${a}, and ${s} of them can fail without losing the quorum.`}function qo(e){
let{id:t}=e;Rt({title:`Remove ${t} from the cluster?`,lines:[Ka(e),`${t} will have to join again to return to the cluster.`],request:{method:"DELETE",path:"/rem\
ove",type:Po,body:JSON.stringify({id:t})},confirmLabel:`Remove ${t}`,kind:"danger",permission:"remove"},`Removed ${t}.`)}function dn(){Rt({title:"Check all repl\
icas for consistency?",lines:["Each node reads its entire database at low priority. Writes are not blocked.","A node that diverges from the majority is quaranti\
ned and resyncs automatically."],request:{method:"POST",path:"/quorlite/verify"},confirmLabel:"Run check",kind:"main",permission:"snapshot"},"Consistency check \
started.")}function fn(){Rt({title:`Take a snapshot on ${$.value}?`,lines:[`${$.value} truncates its log up to index ${T(xt.value)}, but keeps some trailing ent\
ries for slow followers.`,"A follower that is further behind has to download a full snapshot."],request:{method:"POST",path:"/snapshot"},confirmLabel:"Take snap\
shot",kind:"main",permission:"snapshot"},`Snapshot taken on ${$.value}.`)}function Do(){Rt({title:`Resync ${$.value}?`,lines:[`${$.value} stops serving requests\
 until it has downloaded the database from ${X.value}.`,"Use this if you know that this node's data is corrupt or has diverged."],request:{method:"POST",path:"/\
quorlite/resync"},confirmLabel:"Resync",kind:"danger",permission:"load"},`${$.value} is resyncing.`)}var Lt=y(null);function Te(e){let t=n=>{let r=n.currentTarget;n.stopPropagation(),Lt.value=Lt.value?.button===r?null:{actions:e.actions(),anchor:r.getBoundingClientRect(),
button:r}};return o("button",{type:"button",class:e.class,"aria-haspopup":"menu","aria-label":e.label,onClick:t,children:e.children})}var pn=()=>o("svg",{viewBox:"\
0 0 16 16","aria-hidden":"true",children:[3,8,13].map(e=>o("circle",{class:"fill",cx:e,cy:"8",r:"1.3"}))});function Oo(){let e=U(null),t=Lt.value;if(P(()=>{let a=()=>Lt.
value=null;return addEventListener("click",a),addEventListener("resize",a),()=>{removeEventListener("click",a),removeEventListener("resize",a)}},[]),P(()=>e.current?.
querySelector("[role=menuitem]")?.focus(),[t]),!t)return null;let n=a=>{let i=[...e.current?.querySelectorAll("[role=menuitem]")??[]],l={ArrowDown:1,ArrowUp:-1}[a.
key];(a.key==="Escape"||a.key==="Tab")&&(Lt.value=null,t.button.focus()),l&&(a.preventDefault(),i.at((i.indexOf(document.activeElement)+l)%i.length)?.focus())},
r=t.anchor.bottom+t.actions.length*28+16<innerHeight,s={right:`${Math.max(8,innerWidth-t.anchor.right)}px`,...r?{top:`${t.anchor.bottom+4}px`}:{bottom:`${innerHeight-
t.anchor.top+4}px`}};return o("div",{class:"menu",role:"menu",ref:e,style:s,onKeyDown:n,children:t.actions.map(({name:a,red:i,href:l,run:u})=>l?o("a",{role:"men\
uitem",tabIndex:-1,href:l,children:a}):o("button",{type:"button",role:"menuitem",tabIndex:-1,class:i?"red":"",onClick:u,children:a}))})}var Wa=5.2,er=10,Nt=e=>`calc((100% - 7px) * ${Math.max(0,1-Math.log10(Math.max(1,e/er))/Wa).toFixed(4)})`,$e=(e,t="")=>`${e.api_addr??""}/console/${t}`,Ga=e=>(e.
api_addr??"").replace(/^https?:\/\//,"");function Qa(e){return e.reachable?e.quarantine?"quarantined":e.leader?"leader":e.voter||e.catching_up?"":"replica":"unr\
eachable"}function za({member:e,lag:t}){let n=Qa(e);return o("div",{class:"track",role:"cell",children:[(t??0)>er&&o("i",{class:`gap ${n==="unreachable"?"unreac\
hable":""}`,style:{left:Nt(t??0)}}),o("i",{class:`dot ${n} ${t===void 0?"unknown":""}`,style:{left:Nt(t??0)}})]})}function Ja({member:e}){return e.reachable?e.quarantine?
o("span",{class:"state",children:"quarantined"}):e.leader?o(S,{children:"leader"}):e.id===$.value&&L.value?.store.raft?.state==="Candidate"?o(S,{children:"candi\
date"}):o(S,{children:e.catching_up?"joining as voter":e.voter?"voter":"read replica"}):o("span",{class:"state",children:"unreachable"})}function Ya(e){let t=wt.
get(e.id);if(!t)return"";let n=`since ${new Date(t.since).toLocaleTimeString([],{hour:"2-digit",minute:"2-digit",hour12:!1})}`;return e.quarantine?`${e.quarantine.
replace(/\.$/,"")}, ${n}. The node ${e.voter?"still votes, but ":""}serves no reads until it has resynced. If this happens again, check its disk and memory.`:`${/refused/i.
test(e.error??"")?"Connection refused":"No response"} ${n}. Restart the node, and it will catch up automatically.${X.value?" Remove it only if the machine is pe\
rmanently lost.":""}`}function Xa(e){let t=e.reachable&&e.id!==$.value?[{name:"Open console",href:$e(e)}]:[],n=e.voter&&e.reachable&&!e.quarantine&&!e.leader&&X.
value&&q("leader-ops");return[...t,...n?[{name:"Make leader\u2026",run:()=>Ao(e)}]:[],...e.id===$.value&&!e.leader&&q("load")?[{name:"Resync\u2026",red:!0,run:Do}]:
[],...q("remove")&&X.value?[{name:"Remove\u2026",red:!0,run:()=>qo(e)}]:[]]}function Za({member:e,gridRow:t}){let n=St(e),r=(n??0)>Gn,s=n!==void 0&&e.reachable&&
!e.quarantine&&!N.value,a=r?an(e.id):void 0,i=e.reachable?e.quarantine?"warn":"":"critical",l=Ya(e),u=N.value?[]:Xa(e);return o("div",{class:`node ${i} ${(n??0)>
er?"":"caught-up"}`,role:"row",style:{gridRow:t},children:[o("b",{class:"name",role:"cell",children:[e.id,e.id===$.value&&o("span",{class:"faint",children:" thi\
s node"})]}),o("span",{role:"cell",class:`role ${e.leader?"leader":""}`,children:o(Ja,{member:e})}),o("span",{class:"address",role:"cell",children:e.api_addr?o(
"a",{href:$e(e),children:Ga(e)}):o("span",{class:"faint",children:"\u2013"})}),o(za,{member:e,lag:n}),o("span",{role:"cell",class:"behind num",children:[a!==void 0&&
o("span",{class:"soft",children:[Z(a)," left"]}),(n??0)>=100?T(n??0):o("span",{class:"faint",children:s?"up to date":"unknown"})]}),o("span",{role:"cell",class:"\
time num",children:e.id!==$.value&&e.time!==void 0?ln(e.time):"\u2013"}),o("span",{role:"cell",class:"version num",children:e.version.replace(/^v/,"")||"\u2013"}),
o("span",{role:"cell",class:"more-cell",children:u.length>0&&o(Te,{label:`Actions for ${e.id}`,class:"icon",actions:()=>u,children:o(pn,{})})}),l&&o("p",{class:"\
reason",role:"cell",children:l})]})}var ei=[[1e4,"10,000"],[1e3,"1,000"],[100,"100"]];function Io(){let e=L.value?.store.raft?.purged_index??0,t=xt.value-e,n=e>
0&&t>2e4;return o("div",{class:"nodes",role:"table","aria-label":"Nodes",children:[o("div",{class:"head",role:"row",style:{gridRow:1},children:[o("span",{role:"\
columnheader",children:"Node"}),o("span",{role:"columnheader",children:"Role"}),o("span",{role:"columnheader",children:"Console"}),o("div",{class:"track scale",
role:"columnheader",children:[n&&o("span",{class:"old",style:{right:`calc(100% - ${Nt(t)} + 8px)`},children:"needs a snapshot"}),ei.map(([r,s])=>o("span",{style:{
left:Nt(r)},children:s})),o("span",{class:"last",children:"entries behind"})]}),o("span",{role:"columnheader",class:"num",children:"Lag"}),o("span",{role:"colum\
nheader",class:"num",children:"Latency"}),o("span",{role:"columnheader",class:"num",children:"Version"}),o("span",{role:"columnheader",children:o("span",{class:"\
sr-only",children:"Actions"})})]}),o("i",{class:"log","aria-hidden":"true",style:{gridRow:`1 / ${H.value.length+2}`},children:e>0&&o("i",{style:{width:Nt(t)}})}),
H.value.map((r,s)=>o(Za,{member:r,gridRow:s+2},r.id))]})}function mn(){let e=Me.value,t=e?.get("quorlite_disk_free_bytes");return go({localId:$.value,leader:X.value,members:H.value,status:L.value,offlineSince:N.value,
isStatusDenied:Ne.value,disk:t===void 0?null:{free:t,watermark:e?.get("quorlite_disk_watermark_bytes")??0},lagOf:St,catchUpSeconds:an})}function tr(){let e=H.value.
filter(t=>t.id!==$.value&&t.reachable&&t.api_addr);return e.length===0?null:o(S,{children:[" ","Try another node's console:"," ",e.map((t,n)=>o(S,{children:[n>0&&
", ",o("a",{href:$e(t,location.hash),children:t.id})]})),"."]})}function ti(){let e=mn(),t=L.value?.store.open&&!N.value,n=`quorlited -node-id n2 -join ${L.value?.
store.addr} data2`,r=H.value.length===1&&!e.level;return o("div",{class:`headline ${e.level} ${L.value?"":"delayed"}`,children:[o("div",{role:"status",children:[
o("h1",{children:e.title}),o("p",{children:[e.text,e.showOtherConsoles&&o(tr,{})]}),r&&o("p",{class:"command",children:[o("code",{children:n}),o("button",{onClick:()=>Y(
n),children:"Copy"})]})]}),t&&o("div",{class:"actions",children:q("snapshot")&&o(S,{children:[o("button",{class:"plain",onClick:dn,children:"Check consistency\u2026"}),
o("button",{class:"plain",onClick:fn,children:"Take snapshot\u2026"})]})})]})}var ni=e=>e<10?e.toFixed(1):T(e);function Uo(e){let[t,n]=e>=1e9?["GB",1e9]:["MB",1e6];
return{unit:t,format:r=>(r/n).toFixed(e/n<100?t==="GB"?2:1:0)}}function ri(){let e=We.value,t=u=>e.map(u),n=(...u)=>Math.max(0,...e.flatMap(f=>u.map(c=>c(f))).filter(
f=>f>0)),r=[...new Set(e.flatMap(u=>Object.keys(u.lag)))].sort(),s=Uo(n(u=>u.database,u=>u.log)),a=Uo(n(u=>u.memory)),i=H.value.find(u=>u.leader),l=de.value?null:
i?o(S,{children:["Measured on ",o("a",{href:$e(i),children:"the leader"})]}):"Measured on the leader";return o("div",{class:"charts",children:[o(et,{title:"Writ\
es",unit:"/s",lines:[{points:t(u=>u.writes)}],minScale:10}),o(et,{title:"Reads",unit:"/s",lines:[{points:t(u=>u.reads)}],minScale:10}),o(et,{title:"Write latenc\
y",unit:"ms",lines:[{name:"p50",points:t(u=>u.p50)},{name:"p99",points:t(u=>u.p99)}],format:ni,minScale:5,placeholder:l}),o(et,{title:"Replication lag",unit:"en\
tries",lines:(r.length?r:[""]).map(u=>({name:u||$.value,points:t(f=>f.lag[u]??NaN)})),minScale:100}),o(et,{title:"Disk",unit:s.unit,lines:[{name:"log",points:t(
u=>u.log)},{name:"database",points:t(u=>u.database)}],format:s.format,minScale:1e6}),o(et,{title:"Memory",unit:a.unit,lines:[{points:t(u=>u.memory)}],format:a.format,
minScale:1e6})]})}function oi(){let[e,t]=[Wn.value,Me.value],n=de.value&&e&&t&&e!==t?io(e,t):[],r=n.reduce((a,i)=>a+i.ms,0);if(r===0)return null;let s=a=>a<10?a.
toFixed(2):T(a);return o("div",{class:"stages",children:[o("h2",{children:["An average write takes ",s(r)," ms"]}),o("ol",{children:n.map((a,i)=>o("li",{class:`\
s${i} ${a.ms<r*.08?"small":""}`,style:{flex:`${a.ms/r} 0 0`},title:`${s(a.ms)} ms ${a.name}`,children:[o("b",{children:s(a.ms)})," ",a.name]}))})]})}var Ho=[["H\
TTP",e=>e.http],["Cluster",e=>({...e.cluster,mux:e.mux})],["Raft",e=>e.store.raft],["SQLite",e=>e.store.sqlite3],["Store",e=>Object.fromEntries(Object.entries(e.
store).filter(([t])=>!["raft","sqlite3","snapshot_store","nodes"].includes(t)))],["Snapshots",e=>e.store.snapshot_store],["System",e=>({...e.os,...e.runtime,...e.
build,...e.node})]];function si({tree:e}){let t=[],n=(r,s)=>{if(s!==null&&typeof s=="object"&&!Array.isArray(s))for(let[a,i]of Object.entries(s))n(r?`${r}.${a}`:
a,i);else t.push([r,typeof s=="string"?s:JSON.stringify(s)])};return n("",e),o("dl",{children:t.map(([r,s])=>o("div",{children:[o("dt",{children:r}),o("dd",{children:s||
"\u2013"})]}))})}function ai(){let[e,t]=_(""),n=L.value;if(!n)return null;let r=JSON.stringify(n,null,2),s=Ho.find(([a])=>a===e);return o("section",{class:"more",
children:[o("p",{children:[o("span",{class:"faint",children:["Details for ",$.value]}),[...Ho.map(([a])=>a),"Status as JSON"].map(a=>o("button",{class:"link","a\
ria-expanded":e===a,onClick:()=>t(e===a?"":a),children:a}))]}),s&&o(si,{tree:s[1](n)}),e==="Status as JSON"&&o(S,{children:[o("button",{class:"plain",onClick:()=>Y(
r),children:"Copy"}),o("pre",{tabIndex:0,children:r})]})]})}function Bo(){let e=L.value,t=e?.store.raft;return o("section",{class:`page cluster ${N.value?"stale":
""}`,children:[o(ti,{}),e?.store.open&&o(S,{children:[o(Io,{}),o("div",{class:"part",children:[o("h2",{children:$.value}),o("span",{class:"soft",children:["up ",
Z(lt(e.node.uptime))," \xB7 HTTP ",e.cluster?.api_addr," \xB7 Raft ",e.store.addr," \xB7 term ",t?.term]})]}),o(ri,{}),o(oi,{}),o(ai,{})]})]})}function ut(e){if(/^null$/i.test(e.trim()))return null;if(/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(e.trim()))return new ke(ii(e.trim()));let t=/^x'((?:[0-9a-f]{2})*)'$/i.
exec(e.trim());if(t)return Uint8Array.from(t[1]?.match(/../g)??[],r=>parseInt(r,16));let n=/^'(.*)'$/s.exec(e);return n?(n[1]??"").replaceAll("''","'"):e}var ii=e=>e.
replace(/^\+/,"").replace(/^(-?)0+(?=\d)/,"$1").replace(/^(-?)\./,"$10.").replace(/\.(?=e|$)/i,".0");function Fo(e){let t=ut(e);return t===null?"NULL":t instanceof
ke?"number":t instanceof Uint8Array?"blob":"text"}var nr=e=>e.parameters.map((t,n)=>t==="?"?`?${n+1}`:t);function jo(e,t){let n=nr(e).map(s=>ut(t[s]??""));return e.
parameters.length>0&&e.parameters.every(s=>!s.startsWith("?"))?{sql:e.sql,named:Object.fromEntries(e.parameters.map((s,a)=>[s.slice(1),n[a]??null]))}:{sql:e.sql,
values:n}}var qe=26,Vo=3,li=100,or=360,ui=64,ci=15e6,di=0,rr=document.createElement("canvas").getContext("2d");function fi(e){return rr?(rr.font="600 12px system-ui, sans\
-serif",Math.ceil(rr.measureText(e).width)+28):or}var hn=class{constructor(t){this.options=t;this.element.className="grid",this.element.tabIndex=0,this.element.
setAttribute("role","grid"),this.element.setAttribute("aria-label",t.label),this.#r.className="grid-head",this.#r.setAttribute("role","row"),this.#a.className="\
grid-space",this.#a.setAttribute("role","rowgroup"),this.element.append(this.#r,this.#a),this.element.addEventListener("scroll",()=>this.render(),{passive:!0}),
this.element.addEventListener("click",n=>this.#v(n)),this.element.addEventListener("dblclick",()=>t.open?.(this.rowAt(this.#t[0]),this.#t[1])),this.element.addEventListener(
"keydown",n=>this.#y(n)),this.#f.observe(this.element)}options;element=document.createElement("div");#r=document.createElement("div");#a=document.createElement(
"div");#i=new Map;#e=0;#o=null;#s=-1;#n=!1;#t=[0,0];#l=[];#u=[];#f=new ResizeObserver(()=>this.render());#d=`grid-${++di}`;destroy(){this.#f.disconnect()}rowAt(t){
return this.#o?.[t]??t}setRowCount(t){let n=this.#e===0||t<this.#e;t<this.#e&&(this.#o=null),this.#e=t,n&&this.#h(),this.element.setAttribute("aria-rowcount",String(
t+1)),this.#a.style.height=`${Math.min(ci,t*qe)}px`,this.#o&&this.#o.length!==t&&this.#m(),this.render()}#h(){let{columns:t,value:n,numbered:r=!0}=this.options,
s=Math.min(li,this.#e),a=Array.from({length:s},(h,g)=>g);this.#u=t.map((h,g)=>{let v=a.map(b=>n(b,g)).filter(b=>b!==null);return this.options.numeric?.[g]??(v.length>
0&&v.every(Ze))});let i=t.map(h=>Math.min(or,fi(this.options.sortable?`${h} \u2193`:h)));this.#l=i.map((h,g)=>{let v=Math.max(...a.map(b=>Ce(n(b,g)).length),4);
return Math.round(Math.min(or,Math.max(56,h,v*7.3+26)))});let l=r?64:12,u=this.#l.at(-1)??0,f=this.#l.reduce((h,g)=>h+g,l)-u,c=Math.min(u,Math.max(ui,i.at(-1)??
0)),p=f+c<=this.element.clientWidth?c:u,m=this.#u.at(-1)?`${u}px`:"1fr",d=this.#l.slice(0,-1).map(h=>`${h}px`);this.element.style.setProperty("--columns",[`${l}\
px`,...d,`minmax(${p}px, ${m})`].join(" ")),this.element.style.setProperty("--least",`${f+p}px`),this.#p()}#p(){let t=this.options.columns.map((n,r)=>{let s=document.
createElement("div");s.setAttribute("role","columnheader"),s.className=this.#u[r]?"num":"";let a=document.createElement(this.options.sortable?"button":"span");return a instanceof
HTMLButtonElement&&(a.tabIndex=-1),a.textContent=n,a.title=n,a.dataset.column=String(r),s.append(a),r===this.#s&&(s.setAttribute("aria-sort",this.#n?"descending":
"ascending"),a.insertAdjacentText("beforeend",this.#n?" \u2193":" \u2191")),s});this.#r.replaceChildren(document.createElement("span"),...t)}#g(t){let{columns:n,
value:r,mark:s,link:a,numbered:i=!0}=this.options,l=this.rowAt(t),u=document.createElement("div");u.className=`grid-row ${s?.(l,-1)??""}`,u.setAttribute("role",
"row"),u.setAttribute("aria-rowindex",String(t+2)),u.style.top=`${t*qe}px`;let f=document.createElement("span");f.className="grid-number",i&&(f.textContent=T(t+
1)),u.append(f);for(let c=0;c<n.length;c++){let p=r(l,c),m=document.createElement("span"),d=t===this.#t[0]&&c===this.#t[1];m.setAttribute("role","gridcell"),m.className=
`${p===null?"null":this.#u[c]?"num":""} ${s?.(l,c)??""} ${d?"at":""}`,m.dataset.cell=`${t},${c}`,d&&(m.id=`${this.#d}-at`);let h=p===null?void 0:a?.(l,c);if(h){
let g=document.createElement("a");g.href=h,g.tabIndex=-1,g.textContent=Ce(p),m.append(g)}else m.textContent=Ce(p);u.append(m)}return u}render(t=!1){let n=Math.max(
0,Math.floor(this.element.scrollTop/qe)-Vo),r=Math.min(this.#e,n+Math.ceil(this.element.clientHeight/qe)+2*Vo);for(let[a,i]of this.#i)!t&&a>=n&&a<r||(i.remove(),
this.#i.delete(a));let s=document.createDocumentFragment();for(let a=n;a<r;a++){if(this.#i.has(a))continue;let i=this.#g(a);this.#i.set(a,i),s.append(i)}this.#a.
append(s),this.#e>0&&this.element.setAttribute("aria-activedescendant",`${this.#d}-at`)}#v(t){let n=t.target,r=n.closest("[data-cell]")?.dataset.cell,s=n.closest(
"button[data-column]")?.dataset.column;r&&this.select(...r.split(",").map(Number)),s&&this.#_(Number(s))}select(t,n){let r=this.#t;this.#t=[Math.min(this.#e-1,Math.
max(0,t)),Math.min(this.options.columns.length-1,Math.max(0,n))],this.#b(),r[0]!==this.#t[0]&&this.options.selected?.(this.rowAt(this.#t[0])),this.render(),this.#c(
...r)?.classList.remove("at"),this.#c(...r)?.removeAttribute("id");let s=this.#c(...this.#t);s?.classList.add("at"),s&&(s.id=`${this.#d}-at`)}#c(t,n){return this.#i.
get(t)?.querySelector(`[data-cell="${t},${n}"]`)}#b(){let[t,n]=this.#t,r=t*qe,[s,a]=[this.#r.offsetHeight,this.element.clientHeight];r<this.element.scrollTop&&(this.
element.scrollTop=r),r+qe>this.element.scrollTop+a-s&&(this.element.scrollTop=r+qe-a+s);let i=this.#l.slice(0,n).reduce((u,f)=>u+f,this.options.numbered===!1?12:
64),l=this.#l[n]??0;i<this.element.scrollLeft&&(this.element.scrollLeft=n===0?0:i),i+l>this.element.scrollLeft+this.element.clientWidth&&(this.element.scrollLeft=
i+l-this.element.clientWidth)}#_(t){this.#s===t&&this.#n?[this.#s,this.#n]=[-1,!1]:[this.#s,this.#n]=[t,this.#s===t],this.#m(),this.#p(),this.render(!0)}#m(){let t=this.#s;
if(t<0){this.#o=null;return}let n=i=>i===null?0:Ze(i)?1:typeof i=="string"?2:3,r=Array.from({length:this.#e},(i,l)=>this.options.value(l,t)),s=Uint8Array.from(r,
n),a=this.#n?-1:1;this.#o=Int32Array.from({length:this.#e},(i,l)=>l).sort((i,l)=>{let[u,f]=[r[i],r[l]],c=(s[i]??0)-(s[l]??0);return c?c*a:u<f?-a:u>f?a:i-l})}#y(t){
if(t.target!==this.element)return;let[n,r]=this.#t,s=Math.max(1,Math.floor(this.element.clientHeight/qe)-2),a=t.ctrlKey||t.metaKey,i=this.#e-1,u={ArrowUp:[a?0:n-
1,r],ArrowDown:[a?i:n+1,r],ArrowLeft:[n,r-1],ArrowRight:[n,r+1],PageUp:[n-s,r],PageDown:[n+s,r],Home:[0,r],End:[i,r]}[t.key],f=this.rowAt(n);if(u)this.select(...u);else{
if(this.#e===0)return;if(t.key==="Enter")this.options.open?.(f,r);else if(t.key==="Delete")this.options.clear?.(f,r);else if(a&&t.key==="c"&&!getSelection()?.toString())
Y(pe(this.options.value(f,r)));else if(t.key==="Escape")this.element.blur();else return}t.preventDefault()}cellBox(t,n){let r=this.#o?this.#o.indexOf(t):t;return this.#c(
r,n)?.getBoundingClientRect()}};function gn(e){let t=U(null),n=U(null);return ve(()=>{let r=new hn(e.options);return n.current=r,t.current?.replaceChildren(r.element),r.setRowCount(e.rows),e.grid?.(
r),()=>{r.destroy(),e.grid?.(null)}},[e.source]),ve(()=>n.current?.setRowCount(e.rows),[e.rows]),ve(()=>n.current?.render(!0),[e.version]),o("div",{class:"resul\
t-body",ref:t})}var Ko=1e4,Wo=e=>`"${e.replaceAll('"','""')}"`,Go=e=>/^ |[",\r\n]/.test(e)?Wo(e):e,pi=/^(|NA|N\/A|NULL|null|NaN|nan|\\N|\\x[\da-fA-F]*|-?(0|[1-9]\d*)(\.\d*)?([eE][+-]?\d+)?)$/,
Qo=e=>String(typeof e=="boolean"?Number(e):e);function mi(e,t){return e===null?t===1?"\\N":"":e instanceof Uint8Array?`\\x${$t(e)}`:typeof e!="string"?Qo(e):pi.
test(e)?Wo(e):Go(e)}function hi(e){return e instanceof Uint8Array?`{"$blob":"${$t(e)}"}`:e===null||typeof e=="string"?JSON.stringify(e):Qo(e)}var zo={csv:e=>`${e.
map(Go).join()}\r
`,json:()=>`[
`,markdown:e=>`| ${e.join(" | ")} |
|${e.map(()=>" --- |").join("")}
`};function Jo(e,t,n,r){return e==="csv"?`${n.map(s=>mi(s,n.length)).join()}\r
`:e==="markdown"?`| ${n.map(s=>Ce(s).replaceAll("|","\\|")).join(" | ")} |
`:`${r?"":`,
`}{${n.map((s,a)=>`${JSON.stringify(t[a])}:${hi(s)}`).join()}}`}var Yo=e=>e==="json"?`
]
`:"";function Xo(e,t,n){return zo[e](t)+n.map((r,s)=>Jo(e,t,r,s===0)).join("")+Yo(e)}var gi={csv:"text/csv",json:"application/json",markdown:"text/markdown"};async function sr(e,t){
let{columns:n}=t,r=[],s=0,a=i=>{for(let l=0;l<i.length;l+=Ko)r.push(i.slice(l,l+Ko).map(u=>Jo(e,n,u,s++===0)).join(""));return!0};if(t.state==="truncated"){J("F\
etching all rows\u2026");let i=await fe(`/db/query?blob_array&stored_dates&level=${t.level}`,[t.statement],(u,f,c)=>({columns:n}=f,a(c))),l=i.error??i.results[0]?.
error;if(l)return J(`Download failed: ${l}`)}else a(t.rows);xo([zo[e](n),...r,Yo(e)],`result.${e}`,gi[e]),J(`${Q(s,"row")} saved.`)}var vi=/--[^\n]*|\/\*[\s\S]*?(?:\*\/|$)|'(?:[^']|'')*(?:'|$)|"((?:[^"]|"")*)(?:"|$)|`((?:[^`]|``)*)(?:`|$)|\[([^\]]*)(?:\]|$)|\?\d*|[:@$][\p{L}_\d$]+|[\p{L}_][\p{L}\d_$]*|\d[\w.]*|\s+|./gsu;
function*es(e){for(let t of e.matchAll(vi)){let n=t[0],[r,s]=[t.index,t.index+n.length],a=t[1]??t[2]??t[3];/^(?:\s|--|\/\*)/.test(n)||(a!==void 0?yield{kind:"wo\
rd",text:`"${a}`,from:r,to:s}:/^(?:\?|[:@$].)/.test(n)?yield{kind:"parameter",text:n,from:r,to:s}:/^[\p{L}_]/u.test(n)?yield{kind:"word",text:n,from:r,to:s}:yield{
kind:{";":"end","(":"open",")":"close"}[n]??"other",text:n,from:r,to:s})}}var bi=new Set(["SELECT","VALUES","EXPLAIN","PRAGMA"]),_i=new Set(["SELECT","VALUES","\
INSERT","REPLACE","UPDATE","DELETE"]),me=e=>bi.has(e.verb);function De(e){let t=[],n=[];for(let r of es(e))r.kind!=="end"||yi(n)?n.push(r):(n.length&&t.push(Zo(
e,n)),n=[]);return n.length&&t.push(Zo(e,n)),t}function yi(e){let t=e.slice(0,4).map(s=>s.text.toUpperCase());return t[0]==="CREATE"&&(t[1]==="TRIGGER"||/^TEMP(ORARY)?$/.
test(t[1]??"")&&t[2]==="TRIGGER")?!(e.at(-1)?.text.toUpperCase()==="END"&&e.at(-2)?.kind==="end"):!1}function Zo(e,t){let[n,r]=[t[0]?.from??0,t.at(-1)?.to??0],s=t.
filter(a=>a.kind==="parameter").map(a=>a.text);return{sql:e.slice(n,r),from:n,to:r,line:e.slice(0,n).split(`
`).length,verb:wi(t),parameters:s.filter((a,i)=>a==="?"||s.indexOf(a)===i),words:new Set(t.filter(a=>a.kind==="word").map(a=>a.text.replace(/^"/,"").toLowerCase()))}}
function wi(e){let t=e[0]?.text.toUpperCase()??"";if(t!=="WITH")return t;let n=0;for(let r of e)if(r.kind==="open"&&n++,r.kind==="close"&&n--,n===0&&r.kind==="w\
ord"&&_i.has(r.text.toUpperCase()))return r.text.toUpperCase();return t}function ts(e){if(e.verb!=="DROP")return;let t=[...es(e.sql)],n=(s,a)=>t[s]?.text.toUpperCase()===
a,r=t[n(2,"IF")&&n(3,"EXISTS")?4:2];return n(1,"TABLE")&&r?e.sql.slice(r.from):void 0}function ar(e,t){return e.find(n=>t<=n.to+1)??e.at(-1)}var xi=1e5,Si=64*1024*1024,ns=1e3,Ei=5,At=y([]),ie=y(null),le=y(null),I=y(null),tt="failed",vn="new";addEventListener("pagehide",()=>{I.value&&K("/db/transactio\
n/rollback",{method:"POST",headers:{"x-quorlite-transaction":I.value},keepalive:!0}).catch(()=>{}),I.value=null});function qt({level:e,freshness:t,strict:n}){let r=e===
"none"&&t?`&freshness=${encodeURIComponent(t)}${n?"&freshness_strict":""}`:"";return`?level=${e}${r}&blob_array&stored_dates&timings`}var Mt=[],Dt=()=>{At.value=
Mt.map(e=>({...e}))};function rs(e,t,n){return{part:e,statement:t,state:"running",columns:[],rows:[],count:0,error:"",warning:"",seconds:0,index:0,servedBy:null,
level:n}}function ir(e,t,n){let r=0,s=!1;return(a,i,l)=>{let u=e[a];if(!u)return!0;u.columns=i.columns;let f=n?xi-u.rows.length:1/0;for(let c of l.length>f?l.slice(
0,f):l)u.rows.push(c);return r+=l.reduce((c,p)=>c+p.reduce((m,d)=>m+(typeof d=="string"||d instanceof Uint8Array?d.length:8),0),0),u.count=u.rows.length,u.seconds=
(performance.now()-t)/1e3,s||(s=!0,requestAnimationFrame(()=>{s=!1,Dt()})),!n||l.length<=f&&r<Si}}var ki=e=>["INSERT","REPLACE","UPDATE","DELETE","WITH"].includes(
e);function lr(e,t,n){let r=(performance.now()-n)/1e3;e.forEach((s,a)=>{let i=t.results[a];s.seconds=r,s.servedBy=t.servedBy,s.index=t.index,s.columns=i?.columns??
s.columns,s.affected=ki(s.part.verb)?i?.rows_affected??0:void 0,s.warning=i?.warning??"",s.lastId=i?.last_insert_id,s.error=i?.error??t.error??(i||t.isTruncated?
"":"Skipped because an earlier statement failed."),s.state=t.isTruncated?"truncated":s.error?"failed":"done"}),Dt()}function Pt(e,t,n){for(let r of e)r.state="f\
ailed",r.error=n.aborted?"Canceled.":t.message;Dt()}async function os(e,t,n){let r=`/db/query${qt(t)}`;for(let s=1;;s++){let a=performance.now();try{let i=await fe(
r,[e.statement],ir([e],a,!0),{signal:n});return le.value=null,lr([e],i,a)}catch(i){if(!(i instanceof G&&i.status===503&&s<Ei)||n.aborted)return Pt([e],i,n);le.value=
{text:`${i.message.replace(/\.$/,"")}. Retrying in 1 s.`},await new Promise(u=>setTimeout(u,ns))}}}async function ss(e,t,n,r){let s=performance.now(),a=()=>{ls(
async i=>ss(e,t,n,i))};try{let i=e.map(p=>p.statement),u=`${e.some(p=>me(p.part)||/\breturning\b/i.test(p.part.sql))?"/db/request":"/db/execute"}${qt(t)}`,f=await fe(
u,i,ir(e,s,!1),{signal:r,headers:{"idempotency-key":n}});lr(e,f,s);let c=e.some(p=>p.error);f.code==="outcome_unknown"?le.value={text:"The outcome of this write\
 is unknown. It is safe to retry: the write will not be applied twice.",retry:a}:c&&e.length>1&&(le.value={text:"All statements were rolled back."}),!c&&e.some(
p=>yo(p.part.verb))&&re()}catch(i){Pt(e,i,r),i instanceof G&&i.status===503?le.value={text:"Nothing was written.",retry:a}:(i instanceof Ke||r.aborted)&&(le.value=
{text:"The outcome of this write is unknown. It is safe to retry: the write will not be applied twice.",retry:a})}}var Ci=["COMMIT","END","ROLLBACK"],ur=e=>Ci.includes(
e.verb)&&!e.words.has("to");function Ti(e){if(e.some(n=>n.part.verb==="SAVEPOINT"))return!0;let t=e.findLastIndex(n=>n.part.verb==="BEGIN");return t>=0&&!e.slice(
t).some(n=>ur(n.part))}async function as(e,t,n,r,s){let a=I.value?I.value===tt&&e.verb==="BEGIN":["BEGIN","SAVEPOINT"].includes(e.verb);if(I.value===tt){if(vn="\
new",!a&&!ur(e))throw new Error("Skipped because the transaction has failed. Roll it back and start a new one.");if(!a){if(I.value=null,e.verb==="ROLLBACK")return{
results:[{}],servedBy:null,index:0,isTruncated:!1};throw new Error("could not commit: the transaction has already failed")}}let i={"x-quorlite-session":vn};a?I.
value=tt:I.value&&(i["x-quorlite-transaction"]=I.value);let l=await fe(`/db/request${n}`,[t],r,{signal:s,headers:i});return l.session&&l.code!=="outcome_unknown"&&
(vn=l.session,I.value=l.transaction??(a?tt:null)),l}async function $i(e,t,n){I.value||(vn="new");for(let[r,s]of e.entries()){let a=performance.now();try{lr([s],
await as(s.part,s.statement,qt(t),ir([s],a,!1),n),a)}catch(i){let l=i instanceof G&&i.status===409||n.aborted,u=ur(s.part);l&&I.value&&!((u||s.part.verb==="RELE\
ASE")&&n.aborted)&&(I.value=u?null:tt),Pt([s],i instanceof G&&i.status===409?new Error(JSON.parse(i.message).error):i,n)}if(s.error)return Pt(e.slice(r+1),new Error(
"Skipped because an earlier statement failed."),n)}}async function cr(e){try{let{error:t}=await as({verb:e,words:new Set},{sql:e},"",()=>!0);if(t)throw new Error(
t);le.value={text:e==="COMMIT"?"The transaction was committed.":"The transaction was rolled back."}}catch(t){let n=t instanceof G&&t.status===409;n&&(I.value=null),
le.value={text:n?JSON.parse(t.message).error:t.message}}}var nt=y(null);function bn(){nt.value?.abort(),nt.value=null}async function is(e){let t=new AbortController,
{signal:n}=t;for(nt.value=t;!n.aborted&&Mt[0];){let{part:r,statement:s}=Mt[0];try{let a=await K(`/db/subscribe?level=${e.level}`,{method:"POST",headers:{"conten\
t-type":"application/json"},body:Je([s]),signal:n});for await(let i of oo(a)){let{error:l}=JSON.parse(i);if(l)throw new G(200,l);let u=rs(r,s,e.level);if(await os(
u,e,n),n.aborted)return;Mt=[u],Dt()}}catch(a){if(n.aborted)return;if(a instanceof G&&a.status!==503)return le.value={text:`Could not watch this query: ${a.message}`},
bn()}await new Promise(a=>setTimeout(a,ns))}}async function ls(e){bn(),ie.value?.abort();let t=new AbortController;ie.value=t,le.value=null;try{await e(t.signal)}finally{
ie.value===t&&(ie.value=null)}}function us(e,t){let n=e.map(({part:r,statement:s})=>rs(r,s,t.level));return Mt=n,Dt(),ls(async r=>{if(I.value||Ti(n))return $i(n,
t,r);if(n.some(s=>!me(s.part)))return ss(n,t,Pe(),r);for(let s of n)r.aborted?Pt([s],null,r):await os(s,t,r)})}function cs(e,t,n){if(!me(e.part))return e.index?
`at log index ${e.index.toLocaleString("en-US")}`:"";let r=e.level==="weak"||e.level==="strong",s=r?n||"the leader":t||"this node";return`read on ${s}${s===n&&(r||
de.value)?", the leader,":""} at level ${e.level}`}var Ri=[["rows","Rows"],["chart","Chart"],["plan","Plan"]];function Li(e){return e.state==="failed"?"failed":e.columns.length===0?e.state==="running"?"running":
e.affected===void 0?"done":`${Q(e.affected,"row")} changed`:`${e.state==="truncated"?"first ":""}${Q(e.count,"row")}`}function ds({settings:e}){let[t,n]=_(0),[r,
s]=_("rows"),a=At.value,i=a[0]?.rows;P(()=>n(Math.max(0,a.length-1)),[i]);let l=a.findIndex(f=>f.state==="failed");P(()=>{l>=0&&n(l)},[l]);let u=a[t]??a.at(-1);
return u?o("section",{class:"result","aria-label":"Results",children:[o("div",{class:"tabs",children:[a.map((f,c)=>o("button",{"aria-pressed":f===u,class:f.state===
"failed"?"failed":"",onClick:()=>n(c),children:["Line ",f.part.line," ",o("span",{children:Li(f)})]})),o("span",{class:"grow"}),me(u.part)&&a.length===1&&!I.value&&
(u.state==="done"||nt.value)&&o("button",{"aria-pressed":nt.value!==null,title:"Refresh the result whenever it changes",onClick:()=>nt.value?bn():void is(e),children:"\
Watch"}),me(u.part)&&Ri.map(([f,c])=>o("button",{"aria-pressed":r===f,onClick:()=>s(f),children:c}))]}),o(Ni,{}),o(Mi,{result:u,view:me(u.part)?r:"rows"}),o(qi,
{result:u,settings:e})]}):o("div",{class:"result empty soft delayed",children:ie.value?"Running\u2026":"Run a statement to see its results here."})}function Ni(){
let e=le.value;return e&&o("p",{class:"banner",role:"status",children:[e.text," ",e.retry&&o("button",{onClick:e.retry,children:"Retry"})]})}function Mi({result:e,
view:t}){let[n,r]=_(null);if(e.state==="failed"&&t!=="plan")return o("div",{class:"result-body",children:o("p",{class:"error",role:"alert",children:e.error})});
if(t==="plan")return o(Ai,{result:e});if(e.columns.length===0){let a=e.affected===void 0?"Done.":`${Q(e.affected,"row")} changed${e.index?` at log index ${T(e.index)}`:
""}.`,i=e.part.verb==="INSERT"&&e.lastId?` Last insert ID: ${e.lastId}.`:"";return o("div",{class:"result-body empty",children:[o("p",{children:e.state==="runni\
ng"?"Running\u2026":a+i}),e.warning&&o("p",{class:"warning",role:"status",children:e.warning})]})}if(t==="chart")return o(Pi,{result:e});let s={columns:e.columns,
value:(a,i)=>e.rows[a]?.[i]??null,sortable:!0,label:`Rows of line ${e.part.line}`,open:(a,i)=>r(pe(e.rows[a]?.[i]??null))};return o(S,{children:[o(gn,{source:e.
rows,rows:e.count,options:s}),n!==null&&o(Ae,{label:"Full value",class:"value",onClose:()=>r(null),children:[o("pre",{tabIndex:0,children:n}),o("form",{onSubmit:a=>(a.
preventDefault(),r(null)),children:[o("button",{type:"button",class:"plain",onClick:()=>Y(n),children:"Copy"}),o("button",{class:"plain",autofocus:!0,children:"\
Close"})]})]})]})}var dr=40;function Pi({result:e}){let{columns:t,rows:n}=e,r=t.map((p,m)=>n.length>0&&n.slice(0,100).every(d=>d[m]===null||Ze(d[m]??null))),[s,
a]=_(Math.max(0,r.lastIndexOf(!0))),[i,l]=_(Math.max(0,r.indexOf(!1)));if(!r.includes(!0))return o("div",{class:"result-body empty",children:"A chart requires a\
 numeric column."});let u=n.slice(0,dr),f=Math.max(...u.map(p=>Math.abs(Number(p[s]??0))),Number.MIN_VALUE),c=(p,m,d,h)=>o("label",{class:"pick",children:[p," ",
o("select",{value:m,onChange:g=>d(Number(g.currentTarget.value)),children:t.map((g,v)=>h(v)&&o("option",{value:v,children:g}))})]});return o("div",{class:"resul\
t-body bars",tabIndex:0,role:"group","aria-label":"Chart",children:[o("p",{children:[c("Values",s,a,p=>r[p]===!0)," ",c("Labels",i,l,()=>!0),n.length>dr&&o("spa\
n",{class:"soft",children:[" Showing the first ",dr," rows."]})]}),u.map(p=>o("div",{children:[o("span",{children:Ce(p[i]??null)}),o("i",{style:{width:`${Math.abs(
Number(p[s]??0))/f*62}%`}}),o("b",{children:Ce(p[s]??null)})]}))]})}function fr({text:e}){return/^SCAN (?!CONSTANT)/.test(e)?/USING (COVERING )?INDEX/.test(e)?"\
full index scan":"full table scan":/^USE TEMP B-TREE FOR (GROUP|ORDER|DISTINCT)/.test(e)?"temporary sort":/AUTOMATIC/.test(e)?"builds a temporary index":""}function Ai({
result:e}){let[t,n]=_(null);P(()=>{n(null);let s={...e.statement,sql:`EXPLAIN QUERY PLAN ${e.part.sql}`};Ye([s],"&level=none").then(([a])=>{let i=new Map([[0,-1]]),
l=(a?.rows??[]).map(([u,f,,c])=>{let p=(i.get(f)??-1)+1;return i.set(u,p),{depth:p,text:String(c)}});n(l)},a=>n(a.message))},[e.statement]);let r=Fe(()=>Array.isArray(
t)&&t.some(s=>fr(s)==="full table scan"),[t]);return t===null?o("div",{class:"result-body empty soft delayed",children:"Loading\u2026"}):typeof t=="string"?o("d\
iv",{class:"result-body",children:o("p",{class:"error",role:"alert",children:t})}):o("div",{class:"result-body",tabIndex:0,role:"group","aria-label":"Plan",children:[
o("ol",{class:"plan",children:t.map(s=>o("li",{class:fr(s)==="full table scan"?"warn":"",style:{marginLeft:`${s.depth*24}px`},children:[o("code",{children:s.text}),
o("span",{children:fr(s)})]}))}),r&&o("p",{class:"hint",children:"SCAN reads every row of the table. An index on the columns in the WHERE clause may avoid this."})]})}
function qi({result:e,settings:t}){let{columns:n,rows:r,state:s}=e,a=me(e.part)?`/db/query${qt(t)}`:"/db/request",i={type:"application/json",body:Je([e.statement])},
l=u=>()=>Y(Xo(u,n,r),`${Q(r.length,"row")} copied.`);return o("div",{class:"foot",children:[o("span",{role:"status",children:[s==="running"&&"Running\u2026 ",n.
length>0&&`${s==="truncated"?"First ":""}${Q(e.count,"row")} in `,ln(e.seconds)]}),o("span",{children:s==="failed"?"":cs(e,$.value,X.value)}),s==="truncated"&&o(
"span",{children:"Result truncated. Use Download to get all rows."}),o("span",{class:"grow"}),n.length>0&&s!=="running"&&o(S,{children:[o(Te,{label:"Copy these \
rows",actions:()=>[{name:"Copy as CSV",run:l("csv")},{name:"Copy as JSON",run:l("json")},{name:"Copy as Markdown",run:l("markdown")}],children:"Copy\u2026"}),o(
Te,{label:"Download all rows",actions:()=>[{name:"Download CSV",run:()=>{sr("csv",e)}},{name:"Download JSON",run:()=>{sr("json",e)}}],children:"Download\u2026"})]}),
o("button",{onClick:()=>Y(sn(a,i),"Copied as a curl command."),children:"Copy as curl"})]})}var Di=100;function pr(e,t){try{return JSON.parse(localStorage.getItem(e)??"null")??t}catch{return t}}var yn=(e,t)=>localStorage.setItem(e,JSON.stringify(t)),ue=y(
pr("query.text","")),It=y(0),Ot=y({}),Ie=y(pr("query.history",[])),Oe=y({level:"weak",freshness:"",strict:!1,...pr("query.settings",{})}),se=null;function wn(e){
ue.value=e,se?.setText(e),location.hash="query"}function xn(){let e=se?.selection();if(e&&e.from!==e.to){let n=ue.value.slice(0,e.from).split(`
`).length-1;return De(ue.value.slice(e.from,e.to)).map(r=>({...r,line:r.line+n}))}let t=ar(De(ue.value),It.value);return t?[t]:[]}function ct(e){if(se?.closeCompletion(),
e.length===0||N.value)return!0;let t=[...new Set(e.flatMap(r=>ts(r)??[]))];if(t.length===0)return fs(e),!0;let n=t.length===1?"table":"tables";return oe.value={
title:`Drop ${n} ${ze(t)}?`,lines:[`All rows in the ${n} will be deleted on every node.`,"After the change is committed, you can undo it only by restoring a bac\
kup."],confirmLabel:`Drop ${n}`,kind:"danger",permission:"execute",run:async()=>fs(e)},!0}function fs(e){se?.markErrorLine(0);let t=ue.value.trim();Ie.value=[t,
...Ie.value.filter(r=>r!==t)].slice(0,Di),yn("query.history",Ie.value);let n=e.map(r=>({part:r,statement:jo(r,Ot.value)}));us(n,Oe.value).then(()=>se?.markErrorLine(
At.value.find(r=>r.state==="failed")?.part.line??0))}function Oi(){let e=ue.value,t=e===""?0:Ie.value.indexOf(e)+1;if(e!==""&&t===0||e.includes(`
`))return!1;let n=Ie.value[t];return n===void 0||e!==""&&It.value!==e.length?!1:(se?.setText(n),!0)}function Ii(){let e=U(null),[t,n]=_("");P(()=>{let s=!1;return import("./editor.js").
then(({mountEditor:a})=>{s||!e.current||(se=a(e.current,{text:ue.value,statements:De,onChange:(i,l)=>{ue.value=i,It.value=l,yn("query.text",i)},keys:{"Mod-Enter":()=>ct(
xn()),"Mod-Shift-Enter":()=>ct(De(ue.value)),ArrowUp:Oi}}),It.value=0,r(),se.focus())},()=>n("Could not load the editor. Reload the page.")),()=>{s=!0,se?.destroy(),
se=null}},[]);let r=()=>se?.setSchema(Object.fromEntries((O.value?.tables??[]).map(s=>[s.name,s.columns.map(({name:a,type:i})=>({label:a,detail:i}))])));return P(
r,[O.value]),o("div",{class:"editor",ref:e,children:t})}function Ui(){let e=O.value?.tables??[],t=new Set(De(ue.value).flatMap(r=>[...r.words])),n=e.filter(r=>t.
has(r.name.toLowerCase()));return e.length===0?o("p",{class:"soft delayed",children:O.value?"No tables yet.":"Loading\u2026"}):o(S,{children:(n.length?n:e).map(
r=>o(S,{children:[o("h2",{children:o("a",{href:`#data/${encodeURIComponent(r.name)}`,children:r.name})}),n.length>0&&o("ul",{children:r.columns.map(s=>o("li",{children:[
s.name,o("span",{children:[s.type,s.key>0&&", key"]})]}))})]}))})}function Hi(){if(Ie.value.length===0)return o("p",{class:"soft",children:"Queries that you run\
 appear here. The history is stored in this browser."});let e=()=>{Ie.value=[],yn("query.history",[])};return o(S,{children:[o("ul",{class:"history",children:Ie.
value.map(t=>o("li",{children:o("button",{title:t,onClick:()=>(se?.setText(t),se?.focus()),children:t.replace(/\s+/g," ").slice(0,80)})}))}),o("button",{class:"\
plain",onClick:e,children:"Clear"})]})}var Ut=y([]);function _n(){document.hidden||N.value||!q("leader-ops")||_e("/quorlite/queries").then(({queries:e})=>Ut.value=
e,()=>{})}function Bi(){if(!q("leader-ops"))return o("p",{class:"soft",children:"Viewing running queries requires the leader-ops permission."});if(Ut.value.length===
0)return o("p",{class:"soft",children:"No queries are running on this node."});let e=t=>K(`/quorlite/queries?id=${t}`,{method:"DELETE"}).then(_n,_n);return o("u\
l",{class:"reads",children:Ut.value.map(({id:t,sql:n,age:r,client:s})=>o("li",{children:[o("code",{title:n,children:n.replace(/\s+/g," ").slice(0,60)}),o("span",
{children:[Z(r),", ",s??"another node"," ",o("button",{onClick:()=>e(t),children:"Cancel"})]})]}))})}var ps={Tables:Ui,History:Hi,Running:Bi};function Fi(){let[
e,t]=_("Tables");P(()=>{_n();let r=setInterval(_n,3e3);return()=>clearInterval(r)},[]);let n=ps[e];return o("aside",{class:"sidebar","aria-label":"Query tools",
children:[o("div",{class:"tabs",children:Object.keys(ps).map(r=>o("button",{"aria-pressed":e===r,onClick:()=>t(r),children:[r," ",r==="Running"&&Ut.value.length>
0&&o("em",{children:Ut.value.length})]}))}),o("div",{class:"sidebar-body",tabIndex:0,role:"group","aria-label":e,children:o(n,{})})]})}function ji({parts:e}){let t=[
...new Set(e.flatMap(nr))];return o(S,{children:t.map(n=>o("label",{class:"parameter",children:[o("code",{children:n}),o("input",{value:Ot.value[n]??"",size:12,
"aria-label":`Value of ${n}`,autocomplete:"off",spellcheck:!1,onInput:r=>Ot.value={...Ot.value,[n]:r.currentTarget.value},onKeyDown:r=>r.key==="Enter"&&ct(xn())}),
o("span",{class:"faint",children:Fo(Ot.value[n]??"")})]}))})}function Vi(){let e=Oe.value,t=n=>{Oe.value={...e,...n},yn("query.settings",Oe.value)};return o(S,{
children:[e.level==="none"&&o(S,{children:[o("label",{class:"pick",children:["Freshness ",o("input",{size:4,placeholder:"5s",value:e.freshness,onChange:n=>t({freshness:n.
currentTarget.value})})]}),o("label",{class:"pick",children:[o("input",{type:"checkbox",checked:e.strict,disabled:!e.freshness,onChange:n=>t({strict:n.currentTarget.
checked})})," strict"]})]}),o("label",{class:"pick",children:["Read consistency"," ",o("select",{value:e.level,onChange:n=>t({level:n.currentTarget.value}),children:_o.
map(n=>o("option",{children:n}))})]})]})}function Ki(e){e.defaultPrevented||e.key!=="Enter"||!(e.ctrlKey||e.metaKey)||(e.preventDefault(),ct(e.shiftKey?De(ue.value):
xn()))}function ms(){P(()=>{re()},[]);let e=De(ue.value),t=ar(e,It.value),n=Ge.value&&t!==void 0&&!me(t),r=q("execute");return o("section",{class:"page query",onKeyDown:Ki,
children:[o("h1",{class:"sr-only",children:"Query"}),o("div",{class:"write-area",children:[o(Ii,{}),o(Fi,{})]}),o("div",{class:"run",children:[ie.value?o("butto\
n",{class:"main",onClick:()=>ie.value?.abort(),children:"Stop"}):o("button",{class:"main",disabled:!t||n||N.value!==null,onClick:()=>ct(xn()),children:["Run ",o(
"kbd",{children:"Ctrl \u21B5"})]}),e.length>1&&o("button",{class:"plain",disabled:ie.value!==null||Ge.value||N.value!==null,onClick:()=>ct(e),children:"Run all"}),
I.value&&o(S,{children:[o("span",{children:I.value===tt?"The transaction failed. None of its changes were committed.":"A transaction is open."}),o("button",{disabled:ie.
value!==null,onClick:()=>cr("COMMIT"),children:"Commit"}),o("button",{disabled:ie.value!==null,onClick:()=>cr("ROLLBACK"),children:"Roll back"})]}),o(ji,{parts:t?
[t]:[]}),n&&o("span",{class:"soft",children:"Writes are unavailable until a leader is elected."}),Ge.value&&!n&&Oe.value.level!=="none"&&o("button",{onClick:()=>Oe.
value={...Oe.value,level:"none"},children:"Switch to level none to read without a leader"}),!r&&o("span",{class:"soft",children:[Ee.value.user?`${Ee.value.user}\
 has`:"You have"," read-only access."]}),o("span",{class:"grow"}),o(Vi,{})]}),o(ds,{settings:Oe.value})]})}var Ht=200,he=y({}),Wi=e=>["rowid","_rowid_","oid"].find(t=>e.columns.every(n=>n.name.toLowerCase()!==t))??"rowid";function dt(e){if(e.type!=="table")return[];let t=Qn(
e),n=t.map(a=>e.columns.find(i=>i.name===a));return n.length===1&&n[0]?.type==="integer"||e.withoutRowid||t.length>0&&n.every(a=>a?.notNull)?t.map(W):[Wi(e)]}function Bt(e,t){
return typeof e=="string"&&/^x'([0-9a-f]{2})*'$/i.test(e)?Xe(e):(t.push(e),"?")}async function hs(e,t,n,r){let s=dt(e),a=e.columns.map(b=>`+${W(b.name)}`),i=n?.
direction==="newer",l=[],u=t.trim()?[`(${t}
)`]:[],f=b=>b.length===1?b[0]:`(${b.join(", ")})`;n&&s.length&&u.push(`${f(s)} ${i?">":"<"} ${f(n.key.map(b=>Bt(b,l)))}`);let c=s.length?` ORDER BY ${s.map(b=>`${b}\
 ${i?"ASC":"DESC"}`).join(", ")}`:"",p=u.length?` WHERE ${u.join(" AND ")}`:"",m=`SELECT ${[...s.map(b=>`+${b}`),...a].join(", ")} FROM ${W(e.name)}${p}${c} LIM\
IT ${Ht+1}`,[d]=await Ye([{sql:m,values:l}],`&level=${r}`),h=(d?.rows??[]).map(b=>({key:b.slice(0,s.length),cells:b.slice(s.length)})),g=h.length>Ht,v=h.slice(0,
Ht);return i&&v.reverse(),{rows:v,hasNewer:i?g:n!==null,hasOlder:s.length>0&&(i||g)}}async function ft(e,t="",n=""){let r=t.trim()?` WHERE (${t}
)`:"",s=`&level=none${n&&`&db_timeout=${n}`}`,i=(await Ye([{sql:`SELECT count(*) FROM ${W(e.name)}${r}`}],s).catch(()=>[]))[0]?.rows[0]?.[0]??null;return Ze(i)?
Number(i):null}var ge=y(new Map),mr=(e,t)=>JSON.stringify([e.name,...t.key.map(n=>`${typeof n} ${pe(n)}`)]),pt=(e,t)=>ge.value.get(mr(e,t)),En=e=>[...ge.value.values()].filter(
t=>t.table.name===e.name);function gs(e){let t=new Map(ge.value),n=mr(e.table,e.row);e.isDeleted||e.changes.size>0?t.set(n,e):t.delete(n),ge.value=t}var vs=e=>e instanceof
ke?e.text:Xe(e);function hr(e,t,n,r){let s=pt(e,t),a=new Map(s?.changes);vs(r)===Xe(t.cells[n]??null)?a.delete(n):a.set(n,r),gs({table:e,row:t,changes:a,isDeleted:!1})}
function bs(e,t){gs({table:e,row:t,changes:new Map,isDeleted:!pt(e,t)?.isDeleted})}function gr(e){let t=new Map(ge.value);for(let n of e)t.delete(mr(n.table,n.row));
ge.value=t}function vr(e,t,n){let r=pt(e,t)?.changes;if(!r?.has(n))return t.cells[n]??null;let s=r.get(n)??null;return s instanceof ke?Number(s.text):s}function _s({
table:e,row:t,changes:n,isDeleted:r},s=Bt){let a=[],i=g=>W(e.columns[g]?.name??""),l=[...n].map(([g,v])=>`${i(g)} = ${s(v,a)}`),u=dt(e),f=u.map((g,v)=>`${g} = ${s(
t.key[v]??null,a)}`),m=(r||!e.columns.some(g=>g.key>0)||u.some(g=>/^(_?rowid_?|oid)$/.test(g))?e.columns.map((g,v)=>v):[...n.keys()]).filter(g=>!u.includes(i(g))).
map(g=>`${i(g)} IS ${s(t.cells[g]??null,a)}`),d=[...f,...m].join(" AND ");return{sql:r?`DELETE FROM ${W(e.name)} WHERE ${d}`:`UPDATE ${W(e.name)} SET ${l.join("\
, ")} WHERE ${d}`,values:a}}var br=e=>_s(e,vs).sql,Sn={text:"",key:""};async function ys(e){let t=e.map(i=>_s(i)),n=e.map(br).join(";");Sn.text!==n&&(Sn={text:n,
key:Pe()});let r=await fe("/db/execute",t,()=>!0,{headers:{"idempotency-key":Sn.key}});if(r.code==="outcome_unknown")throw new Error("The outcome of this write \
is unknown. It is safe to save again: the changes will not be applied twice.");let s=r.error??r.results.find(i=>i.error)?.error;if(Sn={text:"",key:""},s)throw new Error(
`${s}
No changes were saved.`);let a=e.filter((i,l)=>!r.results[l]?.rows_affected);return gr(e),{index:r.index,savedCount:e.length-a.length,conflicts:a}}addEventListener(
"beforeunload",e=>{ge.value.size>0&&e.preventDefault()});var ye=(e,t="")=>`#data/${encodeURIComponent(e)}${t&&`/${encodeURIComponent(t)}`}`,ws=2,kn=104,Gi=[8,175];function xs({slot:e,isAbove:t,related:n,isCentered:r}){
let s=r?92:Gi[e]??0,a=s+kn/2+.5,i=r?a:e===0?116.5:171.5,[l,u,f]=t?[30,51,70]:[141,117,100],c=e===1&&!r,p=m=>m.length>14?`${m.slice(0,13)}\u2026`:m;return o("a",
{href:ye(n.table),children:[o("path",{d:`M${a} ${l}V${u}H${i}V${f}`}),o("circle",{cx:t?a:i,cy:t?30.5:100.5,r:"3"}),o("rect",{x:s+.5,y:t?.5:141.5,width:kn,height:"\
26",rx:"3"}),o("text",{x:s+kn/2,y:t?18:159,"text-anchor":"middle",children:p(n.table)}),o("text",{class:"on",x:c?a-4:a+4,y:t?46:134,"text-anchor":c?"end":"start",
children:p(n.on)})]})}function Qi({table:e}){let t=e.foreignKeys.map(i=>({table:i.table,on:i.from.join(", ")})),n=i=>i.table.toLowerCase()===e.name.toLowerCase(),
r=(O.value?.tables??[]).flatMap(i=>i===e?[]:i.foreignKeys.filter(n).map(l=>({table:i.name,on:l.from.join(", ")})));if(t.length+r.length===0)return o("p",{class:"\
soft first",children:"None."});if(t.length>ws||r.length>ws)return o("ul",{class:"columns two",children:[t.map(i=>o("li",{children:[o("b",{children:i.on}),o("spa\
n",{children:["\u2192 ",o("a",{href:ye(i.table),children:i.table})]})]})),r.map(i=>o("li",{children:[o("b",{children:o("a",{href:ye(i.table),children:i.table})}),
o("span",{children:[i.on," \u2192 this table"]})]}))]});let[s,a]=[t.length?0:62,(r.length?168:98)-(t.length?0:62)];return o("svg",{class:"relations",viewBox:`0 ${s}\
 288 ${a}`,role:"group","aria-label":`Tables related to ${e.name}`,children:[t.map((i,l)=>o(xs,{slot:l,isAbove:!0,related:i,isCentered:t.length===1})),r.map((i,l)=>o(
xs,{slot:l,isAbove:!1,related:i,isCentered:r.length===1})),o("g",{class:"here",children:[o("rect",{x:"92.5",y:"70.5",width:kn,height:"26",rx:"3"}),o("text",{x:"\
144",y:"88","text-anchor":"middle",children:e.name.length>14?`${e.name.slice(0,13)}\u2026`:e.name})]})]})}function Ss({table:e}){let[t,n]=_(!1),r=a=>{let i=e.columns.
find(c=>c.name===a),l=e.foreignKeys.find(c=>c.from.includes(a)),u=e.indexes.some(c=>c.unique&&!c.isExplicit&&c.columns.length===1&&c.columns[0]===a&&!i?.key);return[
...[i?.key&&"primary key",i?.notNull&&!i.key&&"not null",u&&"unique",i?.generated&&"generated",i?.default&&`default ${i.default}`].filter(Boolean),l&&`\u2192 ${l.
table}`].filter(Boolean).join(", ")},s=e.indexes.filter(a=>a.isExplicit);return o("aside",{class:"structure","aria-label":`Structure of ${e.name}`,tabIndex:0,children:[
o("h2",{children:"Foreign keys"}),o(Qi,{table:e}),o("h2",{children:"Columns"}),o("ul",{class:"columns",children:e.columns.map(a=>o("li",{children:[o("b",{title:a.
name,children:a.name}),o("span",{children:a.type}),o("span",{title:r(a.name),children:r(a.name)})]}))}),s.length>0&&o("h2",{children:"Indexes"}),o("ul",{class:"\
columns two",children:s.map(a=>o("li",{children:[o("b",{title:a.name,children:a.name}),o("span",{children:[a.columns.join(", "),a.unique&&", unique"]})]}))}),e.
triggers.length>0&&o("h2",{children:"Triggers"}),o("ul",{class:"columns two",children:e.triggers.map(a=>o("li",{children:[o("b",{title:a.name,children:a.name}),
o("span",{title:a.sql,children:/\b(before|after|instead\s+of)\s+(insert|delete|update)(\s+of\s+[^\s,]+)?/i.exec(a.sql)?.[0].toLowerCase()??""})]}))}),o("p",{children:o(
"button",{class:"link","aria-expanded":t,onClick:()=>n(!t),children:["CREATE ",e.type==="view"?"VIEW":"TABLE"]})}),t&&o(S,{children:[o("pre",{class:"create",children:e.
sql}),o("button",{class:"plain",onClick:()=>Y(e.sql),children:"Copy"})]})]})}var zi=e=>e.default!==null?e.default:e.key&&e.type==="integer"?"auto":e.notNull?"":"NULL";function Es({table:e,close:t}){let[n,r]=_({}),[s,a]=_(""),i=U(Pe()),l=e.
columns.filter(f=>!f.generated),u=async()=>{let f=l.filter(d=>n[d.name]),c=[],p=f.map(d=>{let h=n[d.name]??"";return Bt(/char|clob|text/.test(d.type)?h:ut(h),c)}),
m=f.length?`(${f.map(d=>W(d.name)).join(", ")}) VALUES (${p.join(", ")})`:"DEFAULT VALUES";try{let d=await fe("/db/execute",[{sql:`INSERT INTO ${W(e.name)} ${m}`,
values:c}],()=>!0,{headers:{"idempotency-key":i.current}});d.code!=="outcome_unknown"&&(i.current=Pe());let h=d.error??d.results[0]?.error;if(h)throw new Error(
h);J(`1 row inserted at log index ${T(d.index)}.`),t(!0)}catch(d){a(d.message)}};return o(Ae,{label:`Insert a row into ${e.name}`,class:"insert",onClose:()=>t(!1),
children:[o("h2",{children:["Insert a row into ",e.name]}),o("form",{onSubmit:f=>(f.preventDefault(),void u()),children:[o("div",{class:"fields",children:l.map(
(f,c)=>o("label",{children:[o("code",{children:f.name}),o("span",{class:"faint",children:f.type}),o("input",{autofocus:c===0,value:n[f.name]??"",placeholder:zi(
f),autocomplete:"off",spellcheck:!1,onInput:p=>{r({...n,[f.name]:p.currentTarget.value}),i.current=Pe()}})]}))}),s&&o("p",{class:"error",role:"alert",children:s}),
o("button",{type:"button",class:"plain",onClick:()=>t(!1),children:"Cancel"}),o("button",{class:"write",children:"Insert row"})]})]})}var Ji={rows:[],hasNewer:!1,hasOlder:!1},Yi=(e,t,n,r)=>{let s=e.columns[t]?.type??"";return/char|clob|text/.test(s)||s===""&&typeof r=="string"?n:ut(n)};function ks(e,t,n){
let r=`DROP ${e.toUpperCase()} ${W(t)}`,s=Je([{sql:r}]);oe.value={title:`Drop ${e} ${t}?`,lines:[e==="table"?`The table and ${n?`its ${Q(n,"row")}`:"all its row\
s"} will be deleted on every node.`:"No rows are deleted.","You can get it back only by restoring a backup."],request:{method:"POST",path:"/db/execute",type:"ap\
plication/json",body:s},confirmLabel:`Drop ${e}`,kind:"danger",requiredText:e==="table"?t:void 0,permission:"execute",run:async()=>{let a=await(await K("/db/exe\
cute",{method:"POST",headers:{"content-type":"application/json"},body:s})).json(),i=a.error??a.results[0]?.error;if(i)throw new Error(i);J(`Dropped ${t}.`),e!==
"index"&&(location.hash="data"),await re()}}}function Xi({grid:e,editing:t,onDone:n}){let r=U(null),s=e.cellBox(t.row,t.column);if(ve(()=>r.current?.select(),[]),
!s)return null;let a=i=>{i.stopPropagation(),i.key==="Escape"&&n(null),i.key==="Enter"&&!i.isComposing&&n(r.current?.value??"")};return o("input",{ref:r,class:"\
cell-field mono","aria-label":"New value",style:{left:`${s.left}px`,top:`${s.top}px`,width:`${Math.max(120,s.width)}px`},defaultValue:t.text,spellcheck:!1,onKeyDown:a,
onBlur:i=>n(i.currentTarget.value===t.text?null:i.currentTarget.value)})}function Zi({table:e,onSaved:t}){let[n,r]=_({busy:!1,error:""}),s=En(e),a=Yt(async()=>{
r({busy:!0,error:""});try{let c=await ys(En(e));r({busy:!1,error:""}),c.savedCount&&J(`${Q(c.savedCount,"row")} changed at log index ${T(c.index)}.`),t(c.conflicts)}catch(c){
r({busy:!1,error:c.message})}},[e,t]);if(P(()=>{let c=p=>{(p.ctrlKey||p.metaKey)&&p.key==="Enter"&&En(e).length&&!document.querySelector("dialog[open]")&&a()};return addEventListener(
"keydown",c),()=>removeEventListener("keydown",c)},[a]),s.length===0)return null;let i=s.reduce((c,p)=>c+p.changes.size,0),l=s.filter(c=>c.isDeleted).length,u=[
i>0&&`${Q(i,"cell")} changed`,l>0&&`${Q(l,"row")} deleted`].filter(Boolean).join(", "),f=Ge.value||N.value!==null;return o("section",{class:"pending","aria-labe\
l":"Unsaved changes",children:[o("header",{children:[o("b",{children:[u," (unsaved)"]}),o("span",{class:"grow"}),o("button",{onClick:()=>gr(s),children:"Discard"}),
o("button",{class:"write",disabled:n.busy||f,onClick:a,children:[n.busy?"Saving\u2026":`Save ${Q(s.length,"row")}`," ",o("kbd",{children:"Ctrl \u21B5"})]})]}),o(
"pre",{tabIndex:0,children:Eo(s.map(c=>`${br(c)};`).join(`
`)).map((c,p)=>p%2===0?c:c.startsWith("'")?o("i",{children:c}):o("b",{children:c}))}),n.error&&o("p",{class:"error",role:"alert",children:n.error}),o("p",{children:f?
"Saving requires a reachable leader. Your changes are kept in this tab.":"If another client has changed a row, the console reports the conflict and does not ove\
rwrite the row."})]})}function el({table:e,onInserted:t,filter:n}){let[r,s]=_(!1),a=he.value[e.name],i=q("execute"),l=e.type==="view"?"view":"table",u=[{name:"C\
opy CREATE statement",run:()=>{Y(e.sql)}},...i?e.indexes.filter(c=>c.isExplicit).map(c=>({name:`Drop index ${c.name}\u2026`,red:!0,run:()=>ks("index",c.name,null)})):
[],...i?[{name:`Drop ${l}\u2026`,red:!0,run:()=>ks(l,e.name,a)}]:[]],f=()=>wn(`SELECT ${e.columns.map(c=>W(c.name)).join(", ")}
FROM ${W(e.name)}${n?`
WHERE ${n}`:""}
LIMIT 100;`);return o("header",{children:[o("h1",{children:e.name}),o("select",{class:"narrow","aria-label":"Table",value:e.name,onChange:c=>location.hash=ye(c.
currentTarget.value),children:O.value?.tables.map(c=>o("option",{children:c.name}))}),o("span",{class:"soft",children:typeof a=="number"?Q(a,"row"):e.type==="ta\
ble"?"":`${e.type}, read-only`}),o("span",{class:"grow"}),i&&e.type==="table"&&o("button",{class:"plain",onClick:()=>s(!0),children:"Insert row"}),o("button",{class:"\
plain",onClick:f,children:"Query\u2026"}),o(Te,{label:`Actions for ${e.name}`,class:"icon",actions:()=>u,children:o(pn,{})}),r&&o(Es,{table:e,close:c=>{s(!1),c&&
t()}})]})}function Cs({table:e,filter:t}){let[n,r]=_(null),[s,a]=_(null),[i,l]=_(1),[u,f]=_(""),[c,p]=_(null),[m,d]=_(null),[h,g]=_(0),v=U(null),b=q("execute")&&
dt(e).length>0,E=Yt(async w=>{let x=Ge.value?"none":"weak";try{r(await hs(e,t,w,x)),f("")}catch(j){f(j.message)}},[e,t]);P(()=>{E(s)},[s,E]),P(()=>{t&&ft(e,t,"1\
s").then(d)},[e,t]);let M=Yt((w=[])=>{let x=w.map(j=>j.row.key.map(pe).join(", "));x.length&&J(`Row ${x.join("; ")} was changed by another client and was not ov\
erwritten.`),E(s),ft(e,"","200ms").then(j=>he.value={...he.value,[e.name]:j})},[E,s,e]),R=w=>{let x=w==="older"?n?.rows.at(-1):n?.rows[0];x&&(l(Math.max(1,w==="\
older"?i+(n?.rows.length??0):i-Ht)),a({key:x.key,direction:w}))},{rows:D}=n??Ji,k=t?m:he.value[e.name],B=dt(e),ee={columns:e.columns.map(w=>w.name),numbered:!1,
label:`Rows of ${e.name}`,value:(w,x)=>{let j=D[w];return j?vr(e,j,x):null},mark:(w,x)=>{let j=D[w]&&pt(e,D[w]);return j?x<0?`changed ${j.isDeleted?"removed":""}`:
j.changes.has(x)?"edited":"":""},link:(w,x)=>{let j=e.columns[x]?.name??"",Tn=e.foreignKeys.find(xr=>xr.from.length===1&&xr.from[0]===j);return Tn&&ye(Tn.table,
`${Tn.to[0]??"rowid"} = ${Xe(D[w]?.cells[x]??null)}`)},selected:g,open:(w,x)=>{!(!b||e.columns[x]?.generated||D[w]?.cells[x]instanceof Uint8Array)&&D[w]&&p({row:w,
column:x,text:pe(vr(e,D[w],x))})},clear:(w,x)=>b&&D[w]&&hr(e,D[w],x,null)},Ft=w=>{let x=c&&D[c.row];x&&w!==null&&hr(e,x,c.column,Yi(e,c.column,w,x.cells[c.column]??
null)),p(null),v.current?.element.focus()},te=D[h],we=i+D.length-1;return o("div",{class:"table",children:[o(el,{table:e,filter:t,onInserted:M}),o("form",{class:"\
where",onSubmit:w=>(w.preventDefault(),location.hash=ye(e.name,new FormData(w.currentTarget).get("filter"))),children:[o("code",{children:"WHERE"}),o("input",{class:"\
mono",name:"filter","data-search":!0,defaultValue:t,placeholder:`${e.columns[1]?.name??e.columns[0]?.name} = \u2026`,"aria-label":"Filter",autocomplete:"off",spellcheck:!1})]}),
u&&o("p",{class:"error",role:"alert",children:u}),n&&D.length===0&&!u?o("p",{class:"result-body empty",children:t?"No matching rows.":"No rows yet."}):n?o(gn,{source:n,
rows:D.length,version:ge.value,options:ee,grid:w=>v.current=w}):o("p",{class:"result-body empty soft delayed",children:u?"":"Loading\u2026"}),c&&v.current&&o(Xi,
{grid:v.current,editing:c,onDone:Ft}),o("div",{class:"foot",children:[o("span",{role:"status",children:D.length>0&&`${T(i)}\u2013${T(we)}${typeof k=="number"?` \
of ${T(k)}`:""}${B.length?`, sorted by ${B.join(", ")} descending`:""}`}),o("span",{class:"grow"}),b&&te&&o("button",{onClick:()=>bs(e,te),children:[pt(e,te)?.isDeleted?
"Keep":"Delete"," row ",te.key.map(pe).join(", ").slice(0,40)]}),o("button",{disabled:!n?.hasNewer,onClick:()=>R("newer"),children:"\u2039 Newer"}),o("button",{
disabled:!n?.hasOlder,onClick:()=>R("older"),children:"Older \u203A"})]}),o(Zi,{table:e,onSaved:M})]})}var tl="200ms";async function nl({tables:e}){for(let t of e){if(O.value?.tables!==e||document.hidden||N.value)return;t.type==="table"&&(he.value={...he.value,[t.
name]:await ft(t,"",tl)})}}function rl({table:e}){let t=he.value[e.name];if(t===void 0)return null;if(t!==null)return o("span",{children:T(t)});let n=async()=>{
he.value={...he.value,[e.name]:await ft(e)}};return o("button",{class:"count","aria-label":`Count the rows of ${e.name}`,onClick:n,children:"?"})}function ol({tables:e,
selected:t}){let[n,r]=_(""),s=e.filter(u=>u.name.toLowerCase().includes(n.toLowerCase())),a=new Set([...ge.value.values()].map(u=>u.table.name)),i=u=>o("li",{children:[
o("a",{href:ye(u.name),"aria-current":u===t?"true":void 0,class:a.has(u.name)?"edited":"",title:u.name,children:u.name}),o(rl,{table:u})]}),l=s.filter(u=>u.type===
"view");return o("nav",{class:"list","aria-label":"Tables",children:[o("input",{type:"search","data-search":!0,placeholder:"Find a table","aria-label":"Find a t\
able",value:n,onInput:u=>r(u.currentTarget.value),onKeyDown:u=>u.key==="Enter"&&s[0]&&(location.hash=ye(s[0].name))}),o("ul",{children:s.filter(u=>u.type!=="vie\
w").map(i)}),l.length>0&&o("h2",{children:"Views"}),o("ul",{children:l.map(i)})]})}var sl=`CREATE TABLE pet (
  id INTEGER PRIMARY KEY,
  name TEXT NOT NULL,
  weight REAL
);`;function Ts({rest:e}){P(()=>{re().then(()=>O.value&&nl(O.value))},[]);let[t="",n=""]=e,r=O.value;if(!r)return o("section",{class:"page empty soft delayed",children:cn.
value||"Loading\u2026"});if(r.tables.length===0)return o("section",{class:"page empty",children:["No tables yet. ",q("execute")&&o("button",{class:"link",onClick:()=>wn(
sl),children:"Create one"})]});let s=r.tables.find(a=>a.name===t)??(t?void 0:r.tables[0]);return o("section",{class:"page data",children:[o(ol,{tables:r.tables,
selected:s}),s?o(Cs,{table:s,filter:n},`${s.name}/${n}`):o("p",{class:"empty",children:["Table ",t," does not exist."]}),s&&o(Ss,{table:s},s.name)]})}var ae=y("");function _r(){let e=document.documentElement,t=e.dataset.theme==="dark"?"light":"dark";e.dataset.theme=t,localStorage.setItem("theme",t)}var Cn=(e,t)=>({
name:e,kind:"page",keys:`G ${t}`,go:()=>location.hash=e.toLowerCase()});function al(){let e=O.value?.tables??[],t=H.value.filter(n=>n.id!==$.value&&n.api_addr);
return[Cn("Cluster","C"),Cn("Query","Q"),Cn("Data","D"),Cn("Backup","B"),...e.map(({name:n,type:r})=>({name:n,kind:r,go:()=>location.hash=`data/${encodeURIComponent(
n)}`})),...t.map(n=>({name:n.id,kind:"node",go:()=>location.assign($e(n))})),...q("snapshot")?[{name:"Check consistency\u2026",kind:"action",go:dn},{name:"Take \
snapshot\u2026",kind:"action",go:fn}]:[],{name:"Toggle theme",kind:"action",go:_r},{name:"Keyboard shortcuts",kind:"action",keys:"?",go:()=>ae.value="shortcuts"}]}
function $s(){return ae.value==="palette"?o(il,{}):null}function il(){let[e,t]=_(""),[n,r]=_(0),s=al().filter(({name:l})=>l.toLowerCase().includes(e.toLowerCase())).
slice(0,9),a=l=>{ae.value="",l?.go()},i=l=>{let u={ArrowDown:1,ArrowUp:-1}[l.key];u&&(l.preventDefault(),r((n+u+s.length)%Math.max(1,s.length))),l.key==="Enter"&&
a(s[n])};return o(Ae,{label:"Go to",class:"finder",onClose:()=>ae.value="",children:[o("input",{class:"find-field",placeholder:"Search pages, tables, nodes and \
actions","aria-label":"Go to",role:"combobox","aria-expanded":"true","aria-controls":"found","aria-activedescendant":s[n]?`found-${n}`:void 0,autofocus:!0,value:e,
onInput:l=>{t(l.currentTarget.value),r(0)},onKeyDown:i}),o("ul",{class:"found",id:"found",role:"listbox","aria-label":"Matches",children:s.map((l,u)=>o("li",{id:`\
found-${u}`,role:"option","aria-selected":u===n,onClick:()=>a(l),children:[l.name,o("span",{children:l.kind}),l.keys&&o("kbd",{children:l.keys})]}))})]})}var ll=[
["G then C, Q, D, B","Cluster, Query, Data, Backup"],["Ctrl K","go to a page, table, node or action"],["/","focus the search or filter field"],["Ctrl \u21B5","r\
un the statement, or save edits"],["Ctrl \u21E7 \u21B5","run all statements"],["\u2191 in an empty editor","recall previous queries"],["arrows, Home, End","move\
 in a table"],["\u21B5","edit a cell, or show its full value"],["Del","set a cell to NULL"],["Ctrl C","copy a cell"],["Esc","close a dialog, or leave the table"]];
function Rs(){return ae.value!=="shortcuts"?null:o(Ae,{label:"Keyboard shortcuts",onClose:()=>ae.value="",children:[o("h2",{children:"Keyboard shortcuts"}),o("p",
{class:"soft",children:"Ctrl is \u2318 on a Mac."}),o("dl",{class:"keys",children:ll.map(([e,t])=>o("div",{children:[o("dt",{children:o("kbd",{children:e})}),o(
"dd",{children:t})]}))}),o("form",{onSubmit:e=>(e.preventDefault(),ae.value=""),children:o("button",{class:"plain",autofocus:!0,children:"Close"})})]})}var ul={c:"cluster",q:"query",d:"data",b:"backup"},cl=e=>{let t=e.composedPath()[0];return t instanceof HTMLElement&&(t.matches("input, textarea, select")||t.isContentEditable)};
function Ls(){let e="";addEventListener("keydown",t=>{if((t.ctrlKey||t.metaKey)&&t.key.toLowerCase()==="k"){t.preventDefault(),ae.value=ae.value==="palette"?"":
"palette";return}if(cl(t)||t.ctrlKey||t.metaKey||t.altKey||document.querySelector("dialog[open]"))return;let n=ul[t.key];if(e==="g"&&n)location.hash=n;else if(t.
key==="?")ae.value="shortcuts";else if(t.key==="/"){let r=document.querySelector("main [data-search]");r&&t.preventDefault(),r?.focus()}e=t.key})}var yr={cluster:Bo,query:ms,data:Ts,backup:No},Ns=y(location.hash.slice(1));addEventListener("hashchange",()=>Ns.value=location.hash.slice(1));function dl(){let[
e="",...t]=Ns.value.split("/");return{name:e in yr?e:"cluster",rest:t.map(decodeURIComponent)}}function fl(){let e=N.value?"unreachable":L.value&&!X.value?"no l\
eader":"",t=H.value.find(s=>s.id===$.value)?.voter===!1,n=e||(de.value?"leader":t?"read replica":"follower"),r=()=>[...H.value.filter(s=>s.id!==$.value&&s.api_addr).
map(s=>({name:`Open ${s.id}'s console`,href:$e(s,location.hash)})),{name:`Version ${L.value?.build.version.replace(/^v/,"")}`,href:"/licenses"},...Ee.value.user?
[{name:`Signed in as ${Ee.value.user}`,run:()=>{}}]:[]];return $.value?o(Te,{label:`This console is served by ${$.value}, ${n}. Open another node's console`,class:`\
here ${e?"bad":de.value?"is-leader":""}`,actions:r,children:[o("b",{children:$.value})," ",o("i",{children:n})]}):null}function pl({name:e}){return o("header",{
class:"top",children:[o("a",{class:"brand",href:"#cluster","aria-label":"Quorlite home",children:[o("svg",{viewBox:"0 0 18 18","aria-hidden":"true",children:[o(
"path",{class:"lead",d:"M3 4.5h11"}),o("path",{d:"M6 9h8M1 13.5h13"}),o("path",{d:"M15.5 1v16"})]}),o("span",{children:"Quorlite"})]}),o("nav",{class:"pages","a\
ria-label":"Pages",children:Object.keys(yr).map(t=>o("a",{href:`#${t}`,"aria-current":t===e?"page":void 0,children:t.replace(/^./,n=>n.toUpperCase())}))}),o(fl,
{}),o("button",{class:"find",onClick:()=>ae.value="palette",children:["Go to\u2026 ",o("kbd",{children:"Ctrl K"})]}),o("button",{class:"icon","aria-label":"Togg\
le theme",onClick:_r,children:o("svg",{viewBox:"0 0 16 16","aria-hidden":"true",children:[o("circle",{cx:"8",cy:"8",r:"6.2"}),o("path",{class:"fill",d:"M8 1.8a6\
.2 6.2 0 0 1 0 12.4z"})]})})]})}function ml({name:e}){let t=mn();return e==="cluster"||t.level!=="critical"?null:o("p",{class:"banner",role:"status",children:[o(
"b",{children:t.title})," ",t.text,t.showOtherConsoles&&o(tr,{})]})}function hl(){let{name:e,rest:t}=dl(),n=yr[e];return o(S,{children:[o("a",{class:"skip",href:"\
#main",onClick:r=>(r.preventDefault(),document.querySelector("main")?.focus()),children:"Skip to content"}),o(pl,{name:e}),o(ml,{name:e}),o("main",{id:"main",tabIndex:-1,
children:o(n,{rest:t})}),o("p",{class:"toast",role:"status",hidden:!Tt.value,children:Tt.value}),o(So,{}),o($s,{}),o(Rs,{}),o(Oo,{})]})}Se(()=>{let e=mn(),t=e.level?
e.title.replace(/[:.].*/,""):X.value?`${X.value} is the leader`:"";document.title=t?`${t} \xB7 Quorlite`:"Quorlite"});Ls();mo();var wr=document.createElement("d\
iv");wr.id="app";document.body.append(wr);qr(o(hl,{}),wr);
